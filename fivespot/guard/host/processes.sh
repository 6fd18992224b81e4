# Which processes are the cluster's.
#
# There are two sources. The kubelet keeps all Pods in one cgroup, which has them even when containerd has crashed.
# The walk down from containerd's shims also finds a Pod's child in a scope of its own, and needs no cgroup v2.
# If another kubelet uses the same cgroup, the walk is the only source.
#
# ps is not used. It reads every command line, and that of a process which waits for a file server can block.

# One for each cgroup driver of the kubelet.
POD_CGROUPS="kubepods.slice kubepods"
CGROUP_ROOT=$ROOT/sys/fs/cgroup

processes=

# Set $processes to lines of "ROLE ID NAME". The roles are:
#
#   container    the first process of a container
#   descendant   any other process of a Pod
#   shim         containerd's parent of a Pod: run by root, for the namespace k8s.io, on the cluster's socket
#   kubelet      the kubelet of this distribution
#   foreign      any other kubelet, or another shim that has a container in the Pods' cgroup
#   join         the provider's `kubeadm join`
#   k0s-runtime  the containerd that k0s brings
#   unread       a shim whose command line cannot be read, where no cgroup tells whether it has a Pod
#
# Docker, Podman and nerdctl use other namespaces and cgroups. A cluster inside one of the owner's containers, as kind
# makes one, has the same command lines as ours, and is told apart by its own process ids.
list_processes() {
    listing=$(print_process_facts | awk -v proc="$ROOT/proc/" -v socket="$SOCKET" \
        -v k0s_socket="$K0S_SOCKET" -v join_configuration="$JOIN_CONFIGURATION" \
        -v kubeconfig="${KUBELET_CONF#"$ROOT"}" -v folder="${ROOT_DIR#"$ROOT"}" '
        function read_arguments(pid,    reader) {
            reader = "timeout -s KILL 1 cat " proc pid "/cmdline 2>/dev/null | tr \"\\0\" \" \""
            arguments = ""
            reader | getline arguments
            close(reader)
            return arguments != ""
        }
        function has(words) { return index(arguments " ", " " words " ") }
        function has_pod(shim,    child) {
            for (child = first_child[shim]; child; child = next_sibling[child]) if (child in in_cgroup) return 1
        }
        function kubelet_role(pid) {
            if (!read_arguments(pid)) return ""
            return has("--kubeconfig=" kubeconfig) || has("--root-dir=" folder) ? "kubelet" : "foreign"
        }
        function shim_role(pid) {
            if (!read_arguments(pid)) return has_cgroup ? "" : "unread"
            if (has("-namespace k8s.io") && (has("-address " socket) || has("-address /var" socket))) return "shim"
            # With cri-dockerd, the Pods are containers of Docker.
            return !has_pod(pid) ? "" : socket ~ /cri-dockerd/ ? "shim" : "foreign"
        }
        function role_of(pid) {
            if (name[pid] == "kubelet") return kubelet_role(pid)
            if (name[pid] == "containerd-shim") return shim_role(pid)
            if (name[pid] == "kubeadm" && read_arguments(pid) && has("--config " join_configuration)) return "join"
            if (name[pid] == "containerd" && socket == k0s_socket && read_arguments(pid) && has("--address=" socket))
                return "k0s-runtime"
            # k3s and MicroK8s have their kubelets built in.
            return name[pid] ~ /^(k3s|kubelite)/ ? "foreign" : ""
        }
        function add_to_pods(pid) {
            if (!(pid in in_pod)) queue[++queued] = pid
            in_pod[pid] = 1
        }
        function add_children(pid,    child) {
            for (child = first_child[pid]; child; child = next_sibling[child]) add_to_pods(child)
        }

        $1 == "container" || $1 == "descendant" { known_name[$2] = $3 }
        $1 == "cgroup" { has_cgroup = 1 }
        /^[1-9][0-9]*$/ { in_cgroup[$1] = 1 }
        $1 == "Name:" { title = substr($0, 7); gsub(/[^-0-9A-Za-z]/, "_", title); nested = 0 }
        $1 == "State:" { state = $2 }
        $1 == "Pid:" { pid = $2 }
        $1 == "PPid:" { ppid = $2 }
        $1 == "Uid:" { user = $3 }
        $1 == "NSpid:" { nested = NF > 2 }
        # This is the last line about a process. A zombie is dead, unless it still has threads.
        $1 == "Threads:" && (state != "Z" || $2 > 1) {
            name[pid] = title
            parent[pid] = ppid
            next_sibling[pid] = first_child[ppid]
            first_child[ppid] = pid
            if (user == 0 && !nested && !(pid in in_cgroup)) of_root[pid] = 1
        }
        $1 == "complete" { complete = 1 }

        END {
            if (!complete) exit 1
            for (pid in of_root) {
                role = role_of(pid)
                if (role != "") print role, pid, name[pid]
                if (role == "shim") add_children(pid)
                if (role == "foreign") shared = 1
            }
            if (!shared) for (pid in in_cgroup) add_to_pods(pid)
            for (pid in known_name) if ((pid in parent) && name[pid] == known_name[pid]) add_to_pods(pid)
            for (place = 1; place <= queued; place++) add_children(queue[place])
            for (pid in in_pod) print ((parent[pid] in in_pod) ? "descendant" : "container"), pid, name[pid]
        }') && processes=$listing
}

print_process_facts() {
    # What was a Pod's process at the last look still is one, even if its parent has ended since.
    printf '%s\n' "$processes"
    for cgroup in $POD_CGROUPS; do
        [ -d "$CGROUP_ROOT/$cgroup" ] || continue
        echo cgroup
        find "$CGROUP_ROOT/$cgroup" -name cgroup.procs -exec grep -hs . {} + 2>/dev/null
    done
    printf '%s\n' "$ROOT"/proc/[0-9]*/status | xargs grep -ahsE '^(Name|State|Pid|PPid|Uid|NSpid|Threads):'
    # 123 only means that a process has ended meanwhile.
    case $? in 0 | 123) echo complete ;; esac
}

# is_listed ROLE...: whether the last list has a process with one of these roles.
is_listed() {
    for role; do
        case $processes in *"$role "*) return 0 ;; esac
    done
    return 1
}

# If the processes cannot be listed, this fails too: nothing is confirmed unseen.
none_running() { list_processes && ! is_listed "$@"; }

# await_end_of ROLE...: fail if such a process keeps running, or if the kubelet's port stays taken.
# A kubelet that is installed but not set up starts every few seconds, and fails at once.
await_end_of() {
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        none_running "$@" && ! kubelet_port_is_taken && return
        sleep 1
    done
    return 1
}

# Set $status and $reason if something runs that could not be told from the cluster's, and that a kubelet or the
# reset would destroy.
find_foreign() {
    if ! none_running shim container; then
        status=176 reason="other containers run in the Pods' cgroup, or in the namespace k8s.io of $SOCKET"
    elif [ -e "$UNIT_DIR/k0scontroller.service" ] || [ -e "$ROOT/etc/init.d/k0scontroller" ]; then
        status=177 reason="it is a k0s controller"
    elif ! await_end_of kubelet foreign; then
        status=178 reason="another kubelet is running, has left Pods, or listens on port 10250"
    else
        return 1
    fi
}

# 280A is the port 10250, and 0A the state LISTEN.
kubelet_port_is_taken() { grep -qs ':280A [0:]* 0A ' "$ROOT/proc/net/tcp" "$ROOT/proc/net/tcp6"; }
