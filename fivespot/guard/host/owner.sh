# The owner's commands. None of them needs the network.

# Seconds for which a take-back lasts at least, so that one shortly before an opening is of use.
SHORTEST_TAKE_BACK=7200

run_guard_command() {
    case "$# ${1:-}" in
    "1 status") show_status ;;
    "1 take-back") take_back ;;
    "1 uninstall") uninstall ;;
    "1 help" | "1 -h" | "1 --help") usage ;;
    # For the bootstrap data:
    *" arm") arm ;;
    "2 verify") verify_join "$2" ;;
    # For systemd:
    "1 serve") serve ;;
    "1 may-start") kubelet_may_start ;;
    *)
        usage >&2
        return 2
        ;;
    esac
}

usage() {
    cat <<'TEXT'
usage: fivespot-host COMMAND

  status      say whose this server is; exit code 0: yours, 1: lent, 2: not known
  take-back   stop the cluster's jobs now, and keep the server for this window and at least two hours (as root)
  uninstall   remove the guard from a server that is not lent (as root)
TEXT
}

local_time() { date -d "@$1" '+%a %Y-%m-%d %H:%M:%S %Z'; }

show_status() {
    if ! load_lending; then
        echo "Not known: the guard has no record of a lending."
        return 2
    fi
    if recall vacated; then
        show_vacated "$fact"
        return
    fi
    if recall ended; then
        echo "Lent: the cluster's jobs are being stopped."
    elif recall stop-at && is_unix_time "$fact"; then
        echo "Lent until $(local_time "$fact") at the latest, unless the cluster moves that time."
        echo "Stopping its jobs then takes up to 30 seconds."
    else
        echo "Lent, with no end set."
    fi
    show_memory_limit
    recall ended || echo "To take the server back now, run: sudo $COMMAND_LINK take-back"
    ask_systemd --quiet is-active fivespot-guard.service ||
        echo "The guard is not running, and will stop nothing. As root: systemctl start fivespot-guard"
    return 1
}

# The limit is the one that the kernel enforces, under either version of cgroups.
show_memory_limit() {
    limit=
    for file in "$CGROUP_ROOT"/kubepods*/memory.max "$CGROUP_ROOT"/memory/kubepods*/memory.limit_in_bytes; do
        [ ! -e "$file" ] || read -r limit <"$file"
    done
    if [ -z "$limit" ]; then
        echo "The kubelet has not set a limit on the cluster's memory yet."
        return
    fi
    awk -v limit="$limit" '$1 == "MemTotal:" {
        total = sprintf("%.1f", $2 / 1024 ^ 2)
        allowed = sprintf("%.1f", limit / 1024 ^ 3)
        reserved = limit != "max" && allowed + 0 < total + 0
        if (reserved) print "The cluster may use", allowed, "of", total, "GiB of memory."
        else print "The cluster may use all", total, "GiB of memory. None is reserved for you."
    }' "$ROOT/proc/meminfo"
}

# The server may have joined without the guard since, also with the other distribution.
show_vacated() {
    for candidate in k0s kubeadm; do
        use_layout "$candidate" ""
        if ! none_running shim || { [ -e "$KUBELET_CONF" ] && ask_systemd --quiet is-active "$UNIT"; }; then
            echo "Not known: a kubelet or Pods are running that are not of a guarded lending. The guard leaves them alone."
            return 2
        fi
    done
    recall ended
    echo "Yours. The last guarded lending ended on $(local_time "$1") ($fact)."
    load_lending
    show_take_back
    if may_join_again; then
        echo "The window may still be open, so the server may join again unless it has been reclaimed or disabled."
        echo "To keep it until the next window, run: sudo $COMMAND_LINK take-back"
    fi
    show_leftovers
}

show_take_back() {
    read_clock
    recall kept-until || return 0
    kept_until=$fact
    read_latest_window
    if recall taken-back && [ "$fact" = "$latest_window" ]; then
        if ! is_unix_time "$latest_stop"; then
            echo "You have taken it back. It does not join again in the same window."
        elif [ "$latest_stop" -gt "$kept_until" ]; then
            kept_until=$latest_stop
        fi
    fi
    [ "$now" -ge "$kept_until" ] || echo "It stays yours at least until $(local_time "$kept_until")."
}

# Set $latest_window and $latest_stop. A join that was refused is the only news of a window after the latest lending.
read_latest_window() {
    recall refused-window || { recall stop-at; fact="$window $fact"; }
    latest_window=${fact% *} latest_stop=${fact#* }
}

# A Node that went without a drain may have been replaced, and the new Machine then waits for this server.
may_join_again() {
    recall ended && [ "$fact" = removed ] && ! recall taken-back || return 1
    read_clock
    recall stop-at && is_unix_time "$fact" && [ "$now" -lt "$fact" ]
}

show_leftovers() {
    if is_listed foreign; then
        has_join_files || return 0
        echo "The clean-up cannot finish while the other kubelet runs here: tell the operator."
    elif kubelet_is_ours 2>/dev/null; then
        echo "The clean-up has not come yet. The cluster's credentials and network rules are still here,"
        echo "and a rule can hide one of your ports or a LoadBalancer address."
        echo "To clean the server up yourself, run: sudo $CLEAN_UP"
    elif has_join_files && ! is_root; then
        echo "The clean-up may not have come yet. To find out, run: sudo $COMMAND_LINK status"
    elif recall network-left; then
        echo "A part of the cluster's network may stay until the next boot. As root, to see why: journalctl | grep fivespot-host"
    fi
}

take_back() {
    need_root
    if load_lending; then
        mkdir -p "$RUN_DIR"
        read_latest_window
        remember taken-back "$latest_window"
        read_clock
        remember kept-until $((now + SHORTEST_TAKE_BACK))
        end_lending take-back
        # The service sends the receipt. Usually it is running already.
        ask_systemd start --no-block fivespot-guard.service
    fi
    echo "To keep this server for longer, take it back on the owners' web page, or ask the operator to reclaim it."
    show_status
}

uninstall() {
    need_root
    if load_lending; then
        recall vacated || fail "this server is lent; run sudo $COMMAND_LINK take-back, and wait for the clean-up"
        # While the service runs, the clean-up has not come. Without the guard, that kubelet would join at the next boot.
        if reset_is_due || ask_systemd --quiet is-active fivespot-guard.service; then undo_in_time; fi
        ! reset_is_due || fail "the guard stays, because the clean-up has failed"
        rm -f "$MARK"
    fi
    { remove_guard && rm -rf "$STATE_DIR" "$RUN_DIR" "$DELIVERY_DIR"; } || fail "some files could not be removed"
    echo "The guard is removed. The next guarded lending installs it again."
}
