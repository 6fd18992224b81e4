# The installation of the guard's service before the join, and its check afterwards.

# Seconds for the service to reach the cluster.
CONTACT_WAIT=180

print_guard_unit() {
    cat <<'END'
[Unit]
Description=fivespot: end the lending of this server on time
StartLimitIntervalSec=0

[Service]
ExecStart=/bin/sh /usr/local/lib/fivespot-host/fivespot-host serve
# It ends by itself once it has cleared the network after the reset.
Restart=on-failure
RestartForceExitStatus=SIGHUP SIGINT SIGTERM SIGPIPE
RestartSec=1
# The jobs that it has to stop may have used up the memory.
OOMScoreAdjust=-1000

[Install]
WantedBy=multi-user.target
END
}

# It keeps the kubelet of a lending that is over from starting again. Any other kubelet starts as usual.
print_kubelet_drop_in() {
    cat <<'END'
[Service]
ExecCondition=/bin/sh -c 'cd /usr/local/lib/fivespot-host || exit 0; exec /bin/sh ./fivespot-host may-start'
END
}

arm() {
    need_delivery
    check_settings || refuse 185 "the settings are not valid"
    check_host
    # The provider repeats a join that failed. The guard may have heard of another time since.
    if load_lending && [ "$lending" = "$given_lending" ] && recall stop-at; then given_stop_at=$fact; fi
    check_may_join
    remove_guard
    install_guard || refuse 183 "the guard's files cannot be written"
    begin_lending
    if ! { systemctl daemon-reload && systemctl --quiet enable --now fivespot-guard.service; }; then
        load_lending && end_lending removed
        refuse 184 "fivespot-guard.service does not start"
    fi
}

check_settings() {
    case $given_lending in "" | *[!0-9a-f]*) return 1 ;; esac
    is_unix_time "$given_window" && { [ "$given_stop_at" = never ] || is_unix_time "$given_stop_at"; }
}

check_host() {
    has_systemd || refuse 171 "the guard needs systemd"
    need_programs systemctl curl
    # Without it, the kubelet would start at every boot.
    systemd_has_exec_condition || refuse 172 "the guard needs a systemd that has ExecCondition"
    # k0s brings its own containerd. kubeadm takes whichever runtime it finds.
    [ "$given_distribution" != kubeadm ] || [ -e "$ROOT/run/containerd/containerd.sock" ] ||
        refuse 174 "the guard needs containerd at /run/containerd/containerd.sock"
}

# Every systemd from 243 on has it, and so does RHEL 8's 239.
systemd_has_exec_condition() {
    [ "$(systemctl --version | awk 'NR == 1 { print int($2) }')" -ge 243 ] ||
        "$ROOT/lib/systemd/systemd" --dump-configuration-items 2>/dev/null | grep -q '^ExecCondition='
}

install_guard() {
    drop_in=$UNIT_DIR/$UNIT.d/fivespot-guard.conf
    mkdir -p "$PROGRAM_DIR" "${COMMAND_LINK%/*}" "${drop_in%/*}" &&
        install -m 755 "$SELF" "$PROGRAM_DIR" &&
        print_guard_unit >"$GUARD_UNIT" &&
        print_kubelet_drop_in >"$drop_in" &&
        ln -sf "$PROGRAM_DIR/fivespot-host" "$COMMAND_LINK" &&
        sync "$PROGRAM_DIR/fivespot-host" "$GUARD_UNIT" "$drop_in"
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
    forget vacated
    forget left-behind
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
