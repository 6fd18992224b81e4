# What the bootstrap data runs before and after the join. If it fails, the join fails with the reason.

# Seconds for the guard of an earlier lending to hear that it is over.
EARLIER_LENDING_WAIT=50

# refuse STATUS REASON
# Each cause has its own exit status, because a provider may pass on nothing else. The manager translates it.
refuse() {
    log "this server does not join: $2"
    exit "$1"
}

refuse_unless_root() { is_root || refuse 170 "the join needs root; set useSudo"; }

need_delivery() {
    refuse_unless_root
    case $SELF in */fivespot-delivery/*) ;; *) fail "only bootstrap data can do this" ;; esac
    trap 'rm -rf "$DELIVERY_DIR"' EXIT
    read_given_settings
}

# What a missed clean-up has left would fail the join. This comes before the spec's own commands, because a reset
# would destroy what they prepare.
clear_earlier_lending() {
    need_delivery
    ! is_other_host || refuse 190 "$mismatch"
    check_earlier_lending
    adopt_marked_node
    if load_lending; then
        if expects_clean_server && reset_is_due; then remember found-unclean yes; fi
        undo_in_time
        if reset_is_due; then
            check_nothing_foreign
            refuse 182 "the clean-up has failed"
        fi
        # The provider repeats a join that failed, and the repeat would find a clean server.
        if expects_clean_server && recall found-unclean; then refuse 192 "the last clean-up has failed"; fi
    fi
    # The delivery is still needed to record the lending.
    trap - EXIT
}

# What a first try of the same join has left says nothing about the clean-up.
expects_clean_server() {
    pick "$GIVEN" expect-clean && [ -n "$fact" ] && pick "$settings" expect-clean && [ -z "$fact" ]
}

check_earlier_lending() {
    load_lending || return 0
    check_not_taken_back
    if [ "$lending" = "$given_lending" ] && recall ended && [ "$fact" != removed ]; then
        refuse 180 "this lending is over"
    fi
    if is_lent_to_other_cluster; then
        lending_ends_soon ||
            refuse 191 "it is lent to another cluster; to end that, run: $CLEAN_UP"
    # Within one window, this is a second try or a replacement. Only a guard notes that the kubelet has joined.
    elif [ "$window" != "$given_window" ] && recall joined; then
        lending_ends_soon || refuse 181 "it is still lent; to end that, run: $COMMAND_LINK take-back"
    fi
}

check_not_taken_back() {
    read_clock
    if recall kept-until && [ "$now" -lt "$fact" ]; then
        # Another take-back then covers this window too.
        [ "$given_window" = none ] || remember refused-window "$given_window $given_stop_at"
    elif ! recall taken-back || [ "$fact" != "$given_window" ]; then
        return 0
    fi
    refuse 179 "its owner has taken it back"
}

lending_ends_soon() {
    read_uptime
    give_up_at=$((uptime + EARLIER_LENDING_WAIT))
    while ! recall ended && kubelet_is_ours && { has_join_files || is_joining; }; do
        read_clock
        stops_by "$now" && return
        [ "$window" != none ] && [ "$uptime" -lt "$give_up_at" ] || return 1
        sleep 1
    done
}

# A join by kubeadm that does not get this script leaves only the mark. It names the Cluster, or is empty.
adopt_marked_node() {
    load_lending && has_our_mark && return
    settings=
    [ "$given_distribution" != kubeadm ] || settings=$GIVEN
    use_layout kubeadm "$settings"
    marked=$(cat "$MARK" 2>/dev/null) && has_join_files || return 0
    case $marked in
    "" | "$given_cluster") ;;
    */*) refuse 191 "it is lent to another cluster; to end that, run: $RESET" ;;
    *) return 0 ;;
    esac
    { begin_record kubeadm "$given_cluster" none && touch -r "$MARK" "$STATE_DIR/lending" &&
        write_line "$MARK" "$given_cluster"; } || refuse 183 "the state cannot be written"
}

record_unguarded_join() {
    need_delivery
    check_may_join
    remove_guard
    begin_lending
}

need_programs() {
    for program; do
        command -v "$program" >/dev/null || refuse 173 "the program $program is missing; install it"
    done
}

# Set $settings and the paths for the new lending, or refuse it.
check_may_join() {
    need_programs awk chroot cksum date find flock grep od sed sha256sum sleep stat timeout tr umount unshare xargs
    # The owner may have taken the server back while the spec's commands ran.
    check_earlier_lending
    settings="$(print_runtime_setting) ${GIVEN#* }"
    use_layout "$given_distribution" "$settings" || refuse 185 "the settings are not valid"
    ! has_join_files || refuse 175 "no lending left ${KUBELET_CONF##*/} or the like in ${KUBELET_CONF%/*}"
    check_nothing_foreign
}

# Unless the spec names a socket, kubeadm takes the only one that it finds. The owner may start a second runtime later.
print_runtime_setting() {
    [ "$given_distribution" = kubeadm ] || return 0
    for socket in /run/containerd/containerd.sock /run/crio/crio.sock /run/cri-dockerd.sock; do
        [ ! -e "$ROOT$socket" ] || { echo "socket=$socket" && return; }
    done
}

check_nothing_foreign() { ! find_foreign || refuse "$status" "$reason"; }

begin_lending() {
    read_uptime
    { begin_record "$given_distribution" "$given_lending" "$given_window" &&
        remember_until_boot armed-at "$uptime" &&
        allow_kubelet &&
        save_owners_routes &&
        record_trusted_keys &&
        record_owners_entries &&
        cat "$ROOT/proc/mounts" >"$OWNERS_MOUNTS" &&
        remember stop-at "$given_stop_at" &&
        mkdir -p "$KUBELET_DIR" &&
        write_line "$MARK" "$given_lending" &&
        sync "$MARK" "$STATE_DIR"/*; } || refuse 183 "the state cannot be written"
}

# begin_record DISTRIBUTION LENDING WINDOW: the clean-up runs this copy of the script, because /usr may be read-only.
begin_record() {
    rm -rf "$STATE_DIR" "$RUN_DIR" &&
        mkdir -p "$STATE_DIR" "$RUN_DIR" &&
        install -m 644 "$SELF" "$STATE_DIR" &&
        remember settings "$settings" &&
        remember lending "$*"
}

finish_join() {
    load_lending && await_kubelet || return 0
    record_authority
    record_kubelet_folders
    reserve_for_owner
}
