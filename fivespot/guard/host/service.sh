# The service: it waits for the end of the lending, frees the server, and repeats the receipt until the Node is gone.
# After the reset it clears the cluster's network.

# All in seconds.
SLOW_POLL=31
FAST_POLL=5
# A Node can stay cordoned, or wait for its deletion, for days. So polling is fast only for this long.
FAST_PERIOD=900
# The cluster gets two chances to tell the time before this server's own clock may end a lending.
FIRST_ANSWER_WAIT=45
# The guard notices the deletion of its Node only if it has seen that Node. So a join waits this long for it.
REGISTRATION_WAIT=30
# For a reset that has begun to remove files.
RESET_WAIT=120

serve() {
    need_root
    load_lending || return 0
    mkdir -p "$RUN_DIR"
    node_url=
    cause=
    saw_join=
    await_end
    end_lending "$cause"
    # For a request that is still under way.
    wait
    # After the reset and a boot, all of the network is the owner's.
    recall kubelet-released || kubelet_is_ours || return 0
    repeat_receipt
    await_reset
    clear_network
    return 0
}

await_end() {
    asked_at=
    first_asked_at=
    cordoned_at=
    asking=no
    while :; do
        if take_answer; then
            asking=no
            learn_from_answer
            note_wall_offset
        fi
        [ -n "$saw_join" ] || look_for_join
        read_clock
        find_cause
        [ -z "$cause" ] || return 0
        release_kubelet
        pause=1
        recall joined && poll
        sleep "$pause"
    done
}

look_for_join() {
    [ -s "$CERTIFICATE" ] && [ -s "$KUBELET_CONF" ] && kubelet_is_ours || return 0
    saw_join=yes
    recall joined && return
    record_authority
    remember joined yes
    record_kubelet_folders
}

# Begin a request if one is due, and set $pause. The request runs in the background, where it cannot delay the stop.
poll() {
    interval=$SLOW_POLL
    if [ -n "$cordoned_at" ] && [ "$asking" = no ] && [ $((uptime - cordoned_at)) -lt "$FAST_PERIOD" ]; then
        interval=$FAST_POLL
    fi
    if [ "$asking" = no ] && ! recall node-uid && [ $((uptime - ${first_asked_at:-0})) -lt "$REGISTRATION_WAIT" ]; then
        interval=$FAST_POLL
    fi
    if [ -z "$asked_at" ] || [ "$uptime" -ge $((asked_at + interval)) ]; then
        asked_at=$uptime
        first_asked_at=${first_asked_at:-$uptime}
        if [ -n "$node_url" ] || find_node; then
            asking=yes
            ask_for_node &
        fi
    fi
    [ "$asking" = no ] || return 0
    pause=$((asked_at + interval - uptime))
    [ "$pause" -le "$FAST_POLL" ] || pause=$FAST_POLL
    if stops_by $((now + pause)); then pause=1; fi
}

# Set $cause if the lending is over.
find_cause() {
    if recall ended; then
        cause=$fact
    elif ! recall joined; then
        # The join may be halfway through writing its CA, so only the mark counts yet.
        has_our_mark && is_joining || cause=removed
    elif ! kubelet_is_ours || [ ! -e "$KUBELET_CONF" ]; then
        cause=removed
    elif recall boot-time || [ $((uptime - ${first_asked_at:-$uptime})) -ge "$FIRST_ANSWER_WAIT" ]; then
        if stops_by "$now"; then cause=deadline; fi
    fi
}

learn_from_answer() {
    case $answer in
    200 | gone) set_clock "$answer_date" "$answered_at" ;;
    *)
        # Perhaps the kubelet has been given another address.
        node_url=
        return
        ;;
    esac
    recall stale-label || note_stale_label
    recall stale-label
    if [ "$fact" != none ]; then
        [ "$label" != "$fact" ] || return 0
        remember stale-label none
    fi
    if ! is_our_node; then
        # Before the kubelet has registered, there is no Node either.
        if recall node-uid; then cause=removed; fi
        return
    fi
    if [ "$label" = now ]; then
        cause=drained
    elif [ "$label" = never ] || is_unix_time "$label"; then
        recall stop-at
        [ "$label" = "$fact" ] || remember stop-at "$label"
    fi
    if [ "$cordon" = cordoned ]; then cordoned_at=${cordoned_at:-$answered_at}; else cordoned_at=; fi
}

# A Node that is older than this lending still has the label of an earlier one, perhaps "now". That value is ignored
# until Cluster API has replaced it.
note_stale_label() {
    stale=none
    if [ "$label" != none ] && recall stop-at && [ "$label" != "$fact" ] && recall armed-at; then
        armed_at=$fact
        read_clock
        node_age=$((now - $(date -u -d "$node_created" +%s || echo 0)))
        [ "$node_age" -le $((uptime - armed_at)) ] || stale=$label
    fi
    remember stale-label "$stale"
}

# Whether the answer shows this lending's Node: the first one that this server's kubelet has reported to.
is_our_node() {
    [ "$answer" = 200 ] && [ "$node_uid" != none ] || return 1
    if ! recall node-uid; then
        { read -r machine_id <"$ROOT/etc/machine-id"; } 2>/dev/null
        [ "$node_machine" = "${machine_id:-$node_machine}" ] || return 1
        remember node-uid "$node_uid"
    fi
    recall node-uid && [ "$fact" = "$node_uid" ]
}

# systemd asks this before each start of the kubelet. After a boot the lending may be over and the clock wrong, so the
# kubelet waits until the service has heard from the cluster. It could not get its Pods any earlier.
kubelet_may_start() {
    load_lending && kubelet_is_ours || return 0
    if recall ended; then
        say "$UNIT stays stopped, because its lending is over"
        return 1
    fi
    if recall kubelet-released; then
        rm -f "$RUN_DIR/kubelet-waits"
        return 0
    fi
    mkdir -p "$RUN_DIR"
    remember_until_boot kubelet-waits yes
    say "$UNIT starts once the cluster has confirmed that this server is still lent"
    return 1
}

release_kubelet() {
    recall boot-time || return 0
    recall kubelet-released || allow_kubelet
    if recall kubelet-waits; then ask_systemd start --no-block "$UNIT"; fi
}

# The manager may be away for hours, and others write to the same condition. So the receipt is repeated.
repeat_receipt() {
    read_uptime
    fast_until=$((uptime + FAST_PERIOD))
    while kubelet_is_ours && [ -s "$CERTIFICATE" ] && find_node; do
        if ! recall node-uid; then
            ask_for_node
            take_answer && is_our_node
        fi
        if recall node-uid; then
            send_receipt
            take_answer
        fi
        case ${answer:-} in
        # The last two are how the API server refuses another uid.
        gone | 409 | 422) ask_for_node && take_answer && node_has_gone && return 0 ;;
        esac
        if [ "$uptime" -lt "$fast_until" ]; then sleep "$FAST_POLL"; else sleep "$SLOW_POLL"; fi
    done
    return 0
}

node_has_gone() { [ "$answer" = gone ] || { [ "$answer" = 200 ] && ! is_our_node; }; }

# If the provider misses the reset, the owner may run it hours later.
await_reset() {
    while kubelet_is_ours; do sleep "$FAST_POLL"; done
    # The mark can go before the other files.
    read_uptime
    give_up_at=$((uptime + RESET_WAIT))
    while has_join_files && read_uptime && [ "$uptime" -lt "$give_up_at" ]; do sleep "$FAST_POLL"; done
}
