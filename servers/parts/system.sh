# Checks that the operating system can be a node.

check_system() {
    [ -d "$ROOT/run/systemd/system" ] || refuse "It does not run systemd." "Take it off the list."
    if [ "${minor#1.}" -ge 35 ] && [ ! -e "$ROOT/sys/fs/cgroup/cgroup.controllers" ]; then
        refuse "Kubernetes $minor needs cgroup v2." "Boot it with systemd.unified_cgroup_hierarchy=1."
    fi
    os_release=$(first_existing /etc/os-release /usr/lib/os-release)
    if [ -n "$os_release" ] && ! grep -qE '^VERSION_ID="?[^"]|^ID(_LIKE)?="?arch"?$' "$ROOT$os_release"; then
        refuse "k0smotron does not accept a system without VERSION_ID in $os_release." \
            "If the owner agrees, run 'echo VERSION_ID=0 >>$os_release' now, and after each upgrade of the system."
    fi
}

# Other network plugins, and a kubelet that is given its address, do without one.
warn_of_missing_route() {
    ! has ip || [ -n "$(ip route show default)$(ip -6 route show default)" ] ||
        echo "Warning: It has no default route, by which the kubelet and Flannel choose its address. Add one."
}
