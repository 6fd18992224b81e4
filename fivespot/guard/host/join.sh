# What the bootstrap data runs before and after the join. If either fails, the join fails with the reason.

# Seconds for the guard of an earlier lending to hear that it is over, and for this one to reach the cluster.
EARLIER_LENDING_WAIT=50
CONTACT_WAIT=180

# A join runs in no unit, so its output does not reach the journal by itself.
# k0smotron logs standard output, and discards standard error.
log_join() {
    printf 'fivespot-host: %s\n' "$1"
    timeout 3 logger -t fivespot-host "$1" 2>/dev/null
}

# refuse STATUS REASON
# Each cause has its own exit status, because a provider may pass on nothing else. The manager translates it.
refuse() {
    log_join "this server does not join: $2"
    exit "$1"
}

refuse_unless_root() { is_root || refuse 170 "the guard needs root; set useSudo"; }

need_delivery() {
    refuse_unless_root
    [ "$HERE" != "$PROGRAM_DIR" ] || fail "only bootstrap data can do this"
    trap 'rm -rf "$DELIVERY_DIR"' EXIT
}

# clear_earlier_lending NEW_LENDING NEW_WINDOW
# What a missed clean-up has left would fail the join. This comes before the spec's own commands, because a reset
# would destroy what they prepare.
clear_earlier_lending() {
    need_delivery
    if load_lending; then
        check_earlier_lending "$1" "$2"
        mkdir -p "$RUN_DIR"
        systemctl stop fivespot-guard.service
        end_lending removed
        # A reset can harm the owner's network namespaces, so it is run only on a leftover that is proven to be ours.
        if kubelet_is_ours; then reset_leftover; fi
        report=$(clear_network 2>&1)
        printf '%s\n' "$report" | sed 's/^fivespot-host: //; /./!d' | while read -r line; do log_join "$line"; done
    fi
    # The delivery is still needed to arm the guard.
    trap - EXIT
}

# check_earlier_lending NEW_LENDING NEW_WINDOW
check_earlier_lending() {
    if recall taken-back && [ "$fact" = "$2" ]; then refuse 179 "its owner has taken it back for this window"; fi
    if [ "$lending" = "$1" ] && recall ended && [ "$fact" != removed ]; then refuse 180 "this lending is over"; fi
    # Within one window, this is a second try or a replacement.
    [ "$window" != "$2" ] || return 0
    read_uptime
    give_up_at=$((uptime + EARLIER_LENDING_WAIT))
    while recall joined && ! recall ended && kubelet_is_ours; do
        read_clock
        stops_by "$now" && return
        [ "$uptime" -lt "$give_up_at" ] || refuse 181 "it is still lent; to end that, run: $COMMAND_LINK take-back"
        sleep 1
    done
}

reset_leftover() {
    check_nothing_foreign
    say "resetting what the last lending has left"
    $RESET </dev/null
    # A reset also fails over trifles, so the result is what counts.
    has_join_files || return 0
    refuse 182 "$RESET did not remove what the last lending has left"
}

# arm DISTRIBUTION LENDING WINDOW STOP_AT
arm() {
    need_delivery
    check_settings "$@" || refuse 185 "the guard's settings are not valid"
    check_host "$1"
    stop_at=$4
    if load_lending; then
        # The owner may have taken the server back while the spec's commands ran.
        check_earlier_lending "$2" "$3"
        systemctl stop fivespot-guard.service
        # The provider repeats a join that failed. The guard may have heard of another time since.
        if [ "$lending" = "$2" ] && recall stop-at; then stop_at=$fact; fi
    fi
    use_distribution "$1"
    ! has_join_files ||
        refuse 175 "no guarded lending left $KUBELET_CONF or $JOIN_FILE; if it is not needed, run: $(reset_command)"
    check_nothing_foreign
    install_files || refuse 183 "the guard's files cannot be written"
    begin_lending "$1" "$2" "$3" "$stop_at" || refuse 183 "the guard's state cannot be written"
    if ! { systemctl daemon-reload && systemctl --quiet enable --now fivespot-guard.service; }; then
        load_lending && end_lending removed
        refuse 184 "fivespot-guard.service does not start"
    fi
}

check_settings() {
    case $2 in "" | *[!0-9a-f]*) return 1 ;; esac
    use_distribution "$1" && is_unix_time "$3" && { [ "$4" = never ] || is_unix_time "$4"; }
}

check_host() {
    [ -d "$ROOT/run/systemd/system" ] || refuse 171 "the guard needs systemd"
    for program in systemctl curl awk base64 cksum date grep od sed sleep stat timeout xargs; do
        command -v "$program" >/dev/null || refuse 173 "the guard needs $program; install it"
    done
    env kill -l >/dev/null || refuse 173 "the guard needs the program kill; install it"
    # Without it, the kubelet would start at every boot.
    systemd_has_exec_condition || refuse 172 "the guard needs a systemd that has ExecCondition"
    # k0s brings its own containerd. kubeadm takes whichever runtime it finds.
    [ "$1" != kubeadm ] || [ -e "$ROOT$SOCKET" ] || refuse 174 "the guard needs containerd at $SOCKET"
}

# Every systemd from 243 on has it, and so does RHEL 8's 239.
systemd_has_exec_condition() {
    [ "$(systemctl --version | awk 'NR == 1 { print int($2) }')" -ge 243 ] ||
        "$ROOT/lib/systemd/systemd" --dump-configuration-items 2>/dev/null | grep -q '^ExecCondition='
}

# The guard could not tell these from the cluster's, and a kubelet or a reset would destroy them.
check_nothing_foreign() {
    none_running shim container ||
        refuse 176 "containers that are not of a lending run in the Pods' cgroup, or in the namespace k8s.io of $SOCKET"
    [ ! -e "$UNIT_DIR/k0scontroller.service" ] || refuse 177 "it is a k0s controller"
    await_end_of kubelet foreign ||
        refuse 178 "a kubelet that is not of a lending is running, has left Pods, or listens on port 10250"
}

remove_drop_ins() {
    for folder in "$UNIT_DIR/kubelet.service.d" "$UNIT_DIR/k0sworker.service.d"; do
        rm -f "$folder/fivespot-guard.conf"
        rmdir "$folder" 2>/dev/null
    done
}

install_files() {
    remove_drop_ins
    rm -rf "$PROGRAM_DIR" &&
        mkdir -p "$PROGRAM_DIR" "${COMMAND_LINK%/*}" "$UNIT_DIR/$UNIT.d" &&
        install -m 644 "$HERE"/*.sh "$PROGRAM_DIR" &&
        install -m 755 "$HERE/fivespot-host" "$PROGRAM_DIR" &&
        install -m 644 "$HERE/fivespot-guard.service" "$UNIT_DIR" &&
        install -m 644 "$HERE/fivespot-guard.conf" "$UNIT_DIR/$UNIT.d" &&
        ln -sf "$PROGRAM_DIR/fivespot-host" "$COMMAND_LINK"
}

# begin_lending DISTRIBUTION LENDING WINDOW STOP_AT
begin_lending() {
    read_uptime
    rm -rf "$STATE_DIR" "$RUN_DIR" &&
        mkdir -p "$STATE_DIR" "$RUN_DIR" "$KUBELET_DIR" &&
        remember_until_boot armed-at "$uptime" &&
        allow_kubelet &&
        save_owners_routes &&
        remember stop-at "$4" &&
        write_line "$MARK" "$2" &&
        remember lending "$1 $2 $3" &&
        sync "$MARK" "$PROGRAM_DIR"/* "$UNIT_DIR/fivespot-guard.service" "$UNIT_DIR/$UNIT.d/fivespot-guard.conf"
}

# verify_join LENDING: a server must not count as guarded unless the service runs, has found the kubelet's credentials,
# and gets answers with them.
verify_join() {
    refuse_unless_root
    if ! load_lending || [ "$lending" != "$1" ]; then refuse 186 "the guard was not armed"; fi
    read_uptime
    give_up_at=$((uptime + CONTACT_WAIT))
    registered_by=$((uptime + REGISTRATION_WAIT))
    while ! recall ended && [ "$uptime" -lt "$give_up_at" ]; do
        # Any answer of the cluster leaves "stale-label".
        if recall stale-label && { recall node-uid || [ "$uptime" -ge "$registered_by" ]; }; then return; fi
        sleep 1
        read_uptime
    done
    if recall ended; then
        status=187 reason="the lending ended during the join ($fact)"
    elif ! recall joined; then
        status=188 reason="the guard finds no credentials of the kubelet in $KUBELET_CONF and $CERTIFICATE"
    else
        status=189 reason="the guard cannot read its Node: $(last_failure)"
    fi
    # The kubelet is that of this join, even if the join has only set it up after the lending ended.
    systemctl stop fivespot-guard.service
    rm -f "$RUN_DIR/vacated" "$STATE_DIR/vacated" "$RUN_DIR/left-behind" "$STATE_DIR/left-behind"
    end_lending removed
    systemctl start fivespot-guard.service
    refuse "$status" "$reason"
}

last_failure() {
    if recall last-error; then
        printf '%s\n' "$fact"
    elif recall last-answer; then
        printf '%s\n' "$fact" | awk '{ print "HTTP status", $2 }'
    else
        echo "the kubelet's credentials name no server or no node"
    fi
}
