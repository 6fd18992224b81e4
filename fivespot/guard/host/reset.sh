# The reset of the node: the lending's entries go, and the container runtime forgets the Pods.
#
# `kubeadm reset` and `k0s reset` assume that they own the server. But they are the only clients of the runtime that
# every server has. So they run in an empty root folder, where they can reach the runtime's socket and nothing else.

# Seconds.
RESET_LIMIT=80
# The mounts before the join.
OWNERS_MOUNTS=$STATE_DIR/mounts

# Whether the latest lending still has to be reset. A reset that broke off may already have removed the join's files.
reset_is_due() {
    if has_join_files; then kubelet_is_ours; else recall resetting; fi
}

reset_node() {
    # It has the same names for its files, and may have its Pods in the same runtime.
    if find_foreign; then
        say "this server is not reset, because $reason"
        return
    fi
    print_kubelet_entries | without_owners | remove_entries "$RESET_LIMIT" && remove_pods || return
    # That mount may have hidden entries, so all are looked for again.
    unmount_root_dir
    put_back_owners_files
    print_all_entries | without_owners | remove_entries "$RESET_LIMIT" || return
    if ! is_kubeadm && has_systemd; then systemctl daemon-reload; fi
    has_join_files || { forget resetting && rm -rf "$OWNERS_DIR"; }
}

# Unless its folder is on a shared mount, as it is under systemd, the kubelet mounts that folder on itself.
unmount_root_dir() {
    folder=$(readlink -f "$ROOT_DIR" | sed 's/ /\\040/g')
    before=$(grep -csF " $folder " "$OWNERS_MOUNTS")
    if [ -n "$before" ] && [ "$(grep -cF " $folder " "$ROOT/proc/mounts")" -gt "$before" ]; then umount "$ROOT_DIR"; fi
}

# The runtime then has the network plugin release the Pods' addresses, ports and network namespaces.
remove_pods() {
    [ "$SOCKET" != "$K0S_SOCKET" ] || start_k0s_runtime
    run_for "$RESET_LIMIT" unshare --mount --net sh "$SELF" reset-in-empty-root
    outcome=$?
    kill_all k0s-runtime
    return "$outcome"
}

# k0s's own containerd has ended with k0s, or has lost its parent.
start_k0s_runtime() {
    kill_all k0s-runtime
    rm -f "$ROOT$SOCKET"
    [ -x "$DATA_DIR/bin/containerd" ] || return 0
    PATH=$DATA_DIR/bin:$PATH containerd --root="$DATA_DIR/containerd" --state=/run/k0s/containerd --address="$SOCKET" \
        --config=/etc/k0s/containerd.toml >/dev/null 2>&1 &
    for _ in 1 2 3 4 5; do [ -e "$ROOT$SOCKET" ] || sleep 1; done
}

reset_in_empty_root() {
    load_lending && [ -e "$ROOT$SOCKET" ] || return
    program=$(command -v "${RESET%% *}") && name=${program##*/} || return
    empty=$RUN_DIR/empty
    mkdir -p "$empty" && mount -t tmpfs empty "$empty" && cd "$empty" || return
    # The resets unmount what they find in /proc/mounts, so that file is empty.
    mkdir -p dev proc/self ".${SOCKET%/*}" && touch dev/null proc/mounts ".$SOCKET" "$name" || return
    ln -sf "/$name" proc/self/exe
    for folder in bin lib lib64 opt sbin usr; do
        [ ! -d "$ROOT/$folder" ] || { mkdir -p "$folder" && mount -o rbind,ro "$ROOT/$folder" "$folder"; }
    done
    mount -o bind,ro "$program" "$name"
    mount -o bind "$ROOT$SOCKET" ".$SOCKET"
    # Its standard output tells of files that it cannot reach. Its warnings are of use.
    # shellcheck disable=SC2086 # several arguments
    exec chroot . "/$name" ${RESET#* } >/dev/null
}
