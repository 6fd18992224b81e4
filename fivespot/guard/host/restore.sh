# The kernel's settings, which the owner gets back once the Pods are gone.

ROUTE_LOCALNET=net/ipv4/conf/all/route_localnet
# All that a kubelet sets when it starts, with its values. The last one is kube-proxy's.
KUBELET_SETTINGS="kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1 vm/panic_on_oom=0
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000 $ROUTE_LOCALNET=1"

# Set $current from a file in /proc/sys. The `read` of dash would get only its first digit.
read_kernel_setting() { current=$(cat "$ROOT/proc/sys/$1" 2>/dev/null); }

# Call this before the kubelet may start. Without the guard it starts again after a boot, so the copies outlast one.
allow_kubelet() {
    for setting in $KUBELET_SETTINGS; do
        path=${setting%=*}
        if read_kernel_setting "$path"; then remember "before-${path##*/}" "$current"; fi
    done
    remember_until_boot kubelet-released yes
}

# A setting that has another value than the kubelet's was changed by somebody else, and stays.
restore_kernel_settings() {
    for setting in $KUBELET_SETTINGS; do
        path=${setting%=*}
        recall "before-${path##*/}" || continue
        read_kernel_setting "$path" || continue
        [ "$current" = "${setting#*=}" ] || continue
        [ "$current" = "$fact" ] || echo "$fact" >"$ROOT/proc/sys/$path"
    done
}
