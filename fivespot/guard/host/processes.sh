# Which processes are the cluster's, and how they are stopped. No other file sends a signal.

TERM_GRACE=10
TAKE_BACK_GRACE=2

# find_processes ROLE...: print the ids of the living processes that have one of these roles.
#
#   shim            containerd's parent of a Pod: run by root, for the namespace k8s.io, on the cluster's socket
#   container       the first process of a container, directly below such a shim
#   descendant      anything further below
#   kubelet         the kubelet of this distribution
#   other-kubelet   any other kubelet
#
# Docker, Podman and nerdctl use other namespaces. A cluster inside one of the owner's containers, as kind makes one,
# has the same command lines as ours, and is told apart by its own process ids.
find_processes() {
    process_table=$(ps -e -ww -o pid= -o ppid= -o uid= -o stat= -o args=) || return 1
    printf '%s\n' "$process_table" | awk -v wanted=" $* " -v socket="$SOCKET" -v proc="$ROOT/proc" \
        -v kubeconfig="${KUBELET_CONF#"$ROOT"}" -v folder="${KUBELET_DIR#"$ROOT"}" '
        function has(words) { return index($0 " ", " " words " ") }
        function in_container(pid,    file, line, ids, nested) {
            file = proc "/" pid "/status"
            while ((getline line <file) > 0) if (line ~ /^NSpid:/) nested = split(line, ids) > 2
            close(file)
            return nested
        }
        # A zombie is dead, unless it still has threads.
        $4 ~ /^Z/ && $4 !~ /l/ { next }
        { parent[$1] = $2 }
        $3 == 0 && $5 ~ "(^|/)containerd-shim[^/]*$" && has("-namespace k8s.io") {
            if ((has("-address " socket) || has("-address /var" socket)) && !in_container($1)) role[$1] = "shim"
        }
        $3 == 0 && $5 ~ "(^|/)kubelet$" && !in_container($1) {
            role[$1] = has("--kubeconfig=" kubeconfig) || has("--root-dir=" folder) ? "kubelet" : "other-kubelet"
        }
        END {
            for (pid in parent) {
                found = role[pid]
                depth = 0
                for (above = parent[pid]; found == "" && (above in parent) && depth++ < NR; above = parent[above])
                    if (role[above] == "shim") found = depth == 1 ? "container" : "descendant"
                if (found != "" && index(wanted, " " found " ")) print pid
            }
        }'
}

# If the processes cannot be listed, this fails too: nothing is confirmed unseen.
none_running() { process_ids=$(find_processes "$@") && [ -z "$process_ids" ]; }

# signal_processes SIGNAL ROLE...
signal_processes() {
    signal=$1
    shift
    find_processes "$@" | xargs -r kill -s "$signal" 2>/dev/null
}

unit_is_stopped() {
    case $(ask_systemd is-active "$UNIT") in
    inactive | failed | unknown) ;;
    *) return 1 ;;
    esac
}

# Stop the kubelet and all Pods, which would outlive it. Return only when they are gone.
stop_cluster() {
    read_uptime
    kill_at=$((uptime + $1))
    ask_systemd stop --no-block "$UNIT" 2>/dev/null
    signal_processes TERM container
    while read_uptime && [ "$uptime" -lt "$kill_at" ]; do
        none_running kubelet container descendant && unit_is_stopped && break
        sleep 1
    done
    # containerd may still be starting a container that the kubelet asked for, so the last look comes after a pause.
    while :; do
        signal_processes KILL kubelet container descendant
        # The shims go last. Without its shim, a process that is slow to die could not be recognized any more.
        none_running container descendant && signal_processes KILL shim
        if ! unit_is_stopped; then
            ask_systemd stop --no-block "$UNIT"
            ask_systemd kill --kill-who=main --signal=KILL "$UNIT" 2>/dev/null
        fi
        sleep 1
        none_running kubelet shim && unit_is_stopped && return
    done
}

# end_lending CAUSE: free the server. The first cause stays, and a lending that has been vacated stops nothing more.
end_lending() {
    recall vacated && return
    recall ended || remember ended "$1"
    grace=$TERM_GRACE
    [ "$1" != take-back ] || grace=$TAKE_BACK_GRACE
    # A reset takes the mark away, and can miss containers. They are ours unless somebody has joined since.
    if kubelet_is_ours || { ! has_join_files && ! none_running shim; }; then
        say "stopping the kubelet and the cluster's containers ($1)"
        stop_cluster "$grace"
    fi
    read_clock
    recall left-behind || remember left-behind "$(join_fingerprints)"
    recall vacated || remember vacated "$now"
}
