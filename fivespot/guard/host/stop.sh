# How a lending ends. No other file sends a signal.

TERM_GRACE=10
TAKE_BACK_GRACE=2

# end_lending CAUSE: free the server. The first cause stays, and a lending that has been vacated stops nothing more.
end_lending() {
    recall vacated && return
    recall ended || remember ended "$1"
    grace=$TERM_GRACE
    [ "$1" != take-back ] || grace=$TAKE_BACK_GRACE
    # A reset takes the mark away, and can miss containers. They are ours unless somebody has joined since.
    if kubelet_is_ours || { ! has_join_files && ! none_running shim container; }; then
        record_kubelet_folders
        say "stopping the kubelet and the cluster's containers ($1)"
        stop_cluster "$grace"
    fi
    # Another kubelet needs the same settings, and that of k3s even uses the same folder.
    if { kubelet_is_ours || ! has_join_files; } && ! is_listed foreign; then
        if has_guard; then unmount_memory_volumes; fi
        restore_kernel_settings
    fi
    read_clock
    recall left-behind || remember left-behind "$(join_fingerprints)"
    recall vacated || remember vacated "$now"
}

# stop_cluster GRACE: stop the kubelet and all Pods, which would outlive it. Return only when they are gone.
stop_cluster() {
    read_uptime
    kill_at=$((uptime + $1))
    if has_systemd; then ask_systemd stop --no-block "$UNIT" 2>/dev/null; else ask_init stop; fi
    list_processes && signal_listed TERM container
    while read_uptime && [ "$uptime" -lt "$kill_at" ]; do
        none_running kubelet container && unit_is_stopped && break
        sleep 1
    done
    # containerd may still be starting a container that the kubelet asked for, so the last look comes after a pause.
    while :; do
        list_processes && kill_kubelet_and_pods
        # The shims go last. Without its shim, a process outside the Pods' cgroup is hard to recognize.
        none_running container && signal_listed KILL shim
        if ! unit_is_stopped; then
            ask_systemd stop --no-block "$UNIT"
            ask_systemd kill --kill-who=main --signal=KILL "$UNIT" 2>/dev/null
        fi
        sleep 1
        none_running kubelet container shim unread && unit_is_stopped && return
    done
}

kill_kubelet_and_pods() {
    signal_listed KILL kubelet container descendant
    is_listed foreign && return
    # No process escapes this by starting another. Linux has the file from 5.14 on.
    for cgroup in $POD_CGROUPS; do
        [ ! -e "$CGROUP_ROOT/$cgroup/cgroup.kill" ] || echo 1 >"$CGROUP_ROOT/$cgroup/cgroup.kill"
    done
}

# kill_all ROLE: return only when these processes are gone.
kill_all() {
    until none_running "$1"; do
        signal_listed KILL "$1"
        sleep 1
    done
}

# signal_listed SIGNAL ROLE...
signal_listed() {
    signal=$1
    shift
    pids=$(printf '%s\n' "$processes" | awk -v roles=" $* " 'index(roles, " " $1 " ") { print $2 }')
    # Not every server has the program kill, so the shell's is used. A folder that stands for a server has its own.
    # shellcheck disable=SC2086 # several arguments
    [ -z "$pids" ] || ${ROOT:+env} kill -s "$signal" $pids 2>/dev/null
}

unit_is_stopped() {
    has_systemd || return 0
    case $(ask_systemd is-active "$UNIT") in
    inactive | failed | unknown) ;;
    *) return 1 ;;
    esac
}
