# The Pods' volumes in memory. The guard frees them at the deadline, because the clean-up may come hours later.

# Seconds.
UNMOUNT_LIMIT=5

# Secrets, volumes in memory and each Pod's /dev/shm are mounts that outlive their Pods.
# Only the kubelet's own mount points count. A mount below one of them is a copy of one that the owner has made.
print_memory_volumes() {
    print_pods | without_owners | print_real_paths | awk -v root="$ROOT" -v runtime="${SOCKET%/*}/" '
        FILENAME == "-" { is_ours[$0]; next }
        $3 != "tmpfs" && $3 != "hugetlbfs" { next }
        { gsub(/\\040/, " ", $2); pod = root $2 }
        index($2, runtime) == 1 && $2 ~ "/sandboxes/[^/]*/shm$" { print root $2 }
        sub("/(volumes/kubernetes.io~csi/[^/]*/mount|(volumes|volume-subpaths/[^/]*)/[^/]*/[^/]*)$", "", pod) &&
            pod in is_ours { print root $2 }
    ' - "$ROOT/proc/mounts"
}

unmount_memory_volumes() { print_memory_volumes | remove_entries "$UNMOUNT_LIMIT"; }
