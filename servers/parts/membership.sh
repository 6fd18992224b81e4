# Finds out whether the server is lent, or is or was a node of any cluster.

GUARD=$ROOT/usr/local/bin/fivespot-host
MARK=$ROOT/var/lib/kubelet/fivespot-lending
LENDING_STATE=/var/lib/fivespot-host
KUBEADM_NODE='/etc/kubernetes/kubelet.conf /etc/kubernetes/bootstrap-kubelet.conf /etc/kubernetes/manifests/*.yaml
    /var/lib/kubelet/pki/kubelet-client-current.pem'
OTHER_NODE='/var/lib/rancher/k3s/agent /var/lib/rancher/rke2/agent /var/lib/k0s/kubelet.conf /var/lib/k0s/kubelet
    /var/snap/microk8s'
POD_NETWORK='/etc/cni/net.d/*.conf /etc/cni/net.d/*.conflist /sys/class/net/cni0 /sys/class/net/flannel*
    /sys/class/net/cilium_host /sys/class/net/*.calico /sys/class/net/kube-*'

# Podman and nerdctl configure networks in Kubernetes' folder. Podman names each file after its network, whereas a
# cluster's network plugin puts a number in front.
is_owners_network() {
    case $1 in
    *podman* | *nerdctl*) true ;;
    /etc/cni/net.d/[0-9][0-9]-*) false ;;
    *) grep -qsE "\"name\": *\"$(basename "$1" .conflist)\"" "$ROOT$1" ;;
    esac
}

# Print the exit code of the guard's status: 0 handed back, 1 lent, 2 not known.
guard_status() {
    if [ ! -x "$GUARD" ]; then
        echo 2
    else
        "$GUARD" status >/dev/null 2>&1 && echo 0 || echo $?
    fi
}

is_lent() {
    case $(guard_status) in
    0) return 1 ;;
    1) return 0 ;;
    esac
    # Without the guard, only k0smotron's label tells a lending from another join.
    was_prepared && grep -qs k0smotron.io/machine-name= "$ROOT/var/lib/kubelet/kubeadm-flags.env" && is_active kubelet
}

# The next join cleans such a server up.
awaits_reset() { [ -e "$MARK" ] && ! is_active kubelet; }

# Print a path that shows a node of another distribution. A clean-up leaves the kubelet's empty folders, and what Pods
# have made in its folders for plugins.
other_node() {
    existing "$OTHER_NODE" | while read -r path; do
        [ -z "$(find -H "$ROOT$path" -maxdepth 2 -name '*plugins*' -prune -o ! -type d -print -quit)" ] || echo "$path"
    done | sed -n 1p
}

# Print the steps that end a node of kubeadm, and delete nothing of the owner's.
steps_to_end_node() {
    if [ -e "$MARK" ] && [ -e "$ROOT$LENDING_STATE/fivespot-host" ]; then
        printf %s "run 'sh $LENDING_STATE/fivespot-host clean-up'. If that leaves the file, "
    fi
    echo "run 'systemctl disable --now kubelet', move these files to another folder, and reboot:" \
        "$(existing "$KUBEADM_NODE /etc/kubernetes/pki/ca.crt" | paste -s -d ' ')." \
        "Avoid 'kubeadm reset', which also deletes admin.conf, all keys in /etc/kubernetes/pki, and /var/lib/etcd."
}

check_is_no_node() {
    found=$(other_node)
    [ -z "$found" ] || refuse "It is or was a node of another cluster, because $found exists." \
        "Take it off the list, or uninstall that distribution and reboot."
    found=$(first_existing "$KUBEADM_NODE")
    if [ -n "$found" ] && ! awaits_reset; then
        refuse "It is or was a node of a cluster, because $found exists." \
            "Take it off the list. If no cluster needs it, $(steps_to_end_node)"
    fi
    ! was_prepared || return 0
    found=$(existing "$POD_NETWORK" | while read -r path; do
        is_owners_network "$path" || echo "$path"
    done | sed -n 1p)
    if [ -z "$found" ] && has iptables && iptables --table nat --list-rules 2>/dev/null | grep -q '^-N KUBE-'; then
        found="kube-proxy's rules in iptables"
    fi
    [ -z "$found" ] || refuse "It has leftovers of a cluster's network: $found." \
        "Move that cluster's files out of /etc/cni/net.d, and reboot."
}

check_is_reset() {
    found=$(first_existing "$KUBEADM_NODE")
    [ -z "$found" ] || refuse "It is not reset, because $found exists." \
        "Wait for the provider's reset. If it does not come, and no cluster needs this server, $(steps_to_end_node)"
    if is_active containerd && [ -n "$(ctr --namespace k8s.io tasks list --quiet)" ]; then
        refuse "Containers of a cluster still run on it." "Reboot it."
    fi
    has_logged_out || refuse "The user lending is logged in, with the processes $(paste -s -d , "$SCRATCH/processes")." \
        "If the cluster is not using the server, end its sessions with 'pkill -u lending sshd', and kill the rest."
}

# A user's systemd outlasts the last session by ten seconds. An owner's container may use the same user id.
has_logged_out() {
    seconds=0
    while pgrep -u lending --ns 1 --nslist pid --list-name >"$SCRATCH/processes" 2>/dev/null; do
        [ $((seconds += 1)) -le 15 ] && sleep 1 || return 1
    done
}
