# The kubelet's volumes and files. A folder that the spec has moved may also hold the owner's, which stay.

# Seconds.
RESET_LIMIT=80

# Whether the latest lending still has to be reset. A reset that broke off may already have removed the mark.
reset_is_due() {
    if has_join_files; then kubelet_is_ours; else recall resetting; fi
}

reset_node() {
    # The reset would destroy it.
    if find_foreign; then
        say "this server is not reset, because $reason"
        return
    fi
    detach_volumes
    if ! mounts=$(print_volumes) || [ -n "$mounts" ]; then
        say "this server is not reset, because these volumes cannot be unmounted: $mounts"
        return
    fi
    remove_kubelet_files
    # shellcheck disable=SC2086 # a command with its arguments
    timeout -s KILL "$RESET_LIMIT" $RESET
    # A reset also fails over trifles, so the result is what counts, unless it was killed.
    if [ $? = 137 ]; then
        say "$RESET has not ended within $RESET_LIMIT seconds"
    elif ! has_join_files; then
        forget resetting
    fi
}

# Print the mounts that a reset or remove_kubelet_files would reach, each after those that it lies in.
print_volumes() {
    own=$(readlink -f "$KUBELET_DIR" || echo "$KUBELET_DIR")
    moved=$(readlink -f "$ROOT_DIR" || echo "$ROOT_DIR")
    awk -v own="${own#"$ROOT"}" -v moved="${moved#"$ROOT"}" '
        function is_in(folder) { return index($2 "/", folder "/") == 1 && $2 != folder }
        { gsub(/\\040/, " ", $2) }
        is_in(own) || is_in(moved "/pods") || is_in(moved "/plugins/kubernetes.io") { print $2 }
    ' "$ROOT/proc/mounts"
}

# A lazy unmount also works while a program of the owner's uses the volume, or while its file server is silent.
detach_volumes() {
    mounts=$(print_volumes)
    # Otherwise the unmount would spread to what the owner has mounted below the volume's source.
    printf '%s\n' "$mounts" | awk '{ for (outer in seen) if (index($0, outer "/") == 1) print outer; seen[$0] }' |
        with_each_line -n 1 mount --make-rprivate
    printf '%s\n' "$mounts" | sed -n '1!G; h; $p' | with_each_line umount -l -c
}

# with_each_line XARGS_ARGUMENT...
with_each_line() { grep . | tr '\n' '\0' | timeout -s KILL "$UNMOUNT_LIMIT" xargs -0 -r "$@"; }

# Only names that no other program would use. An owner may well have /data/checkpoints or /data/plugins.
remove_kubelet_files() {
    for pod in "$ROOT_DIR"/pods/*; do
        case ${pod##*/} in
        *[!-0-9a-f]*) ;;
        ????????????????????????????????*) rm -rf "$pod" ;;
        esac
    done
    for name in cpu_manager memory_manager dra_manager dra_health allocated_pods actuated_pods graceful_node_shutdown; do
        rm -f "$ROOT_DIR/${name}_state"
    done
    rm -rf "$ROOT_DIR/plugins/kubernetes.io" "$ROOT_DIR"/plugins_registry/*.sock "$ROOT_DIR/pod-resources/kubelet.sock"
    rmdir "$ROOT_DIR/pods" "$ROOT_DIR/plugins_registry" "$ROOT_DIR/pod-resources" 2>/dev/null
}

# Without these, the kubelet cannot register again after a boot, whatever becomes of the reset.
remove_credentials() {
    rm -f "$KUBELET_CONF" "${KUBELET_CONF%.conf}-bootstrap.conf" "$CERT_DIR/kubelet.crt" "$CERT_DIR/kubelet.key" \
        "$CERT_DIR"/kubelet-client-*.pem "$CERT_DIR"/kubelet-server-*.pem
}
