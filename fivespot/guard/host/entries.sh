# Which files and folders are the lending's: those that have a name that only a join or a kubelet gives, and were not
# there before the join. Everything else in the same folders stays, and so do the folders that hold the entries.

# A copy of each such file that was there before the join, and an empty folder for each such folder.
OWNERS_DIR=$STATE_DIR/owners

# print_existing PATH...
print_existing() {
    for path; do
        if [ -e "$path" ] || [ -L "$path" ]; then printf '%s\n' "$path"; fi
    done
}

# print_in FOLDER NAME...: print those that exist.
print_in() {
    folder=$1
    shift
    for name; do print_existing "$folder/$name"; done
}

# print_with_id PATH...: print those whose name ends in the id of a Pod or a container.
print_with_id() {
    for path; do
        case $path in *.log) id=${path##*-} id=${id%.log} ;; *) id=${path##*[/_]} ;; esac
        case $id in
        *[!-0-9a-f]*) ;;
        ????????????????????????????????*) printf '%s\n' "$path" ;;
        esac
    done
}

# Without these, the kubelet cannot register again after a boot.
print_credentials() {
    print_existing "$KUBELET_CONF" "$BOOTSTRAP_CONF" "$CERT_DIR/kubelet.crt" "$CERT_DIR/kubelet.key" \
        "$CERT_DIR/kubelet-client.key.tmp" "$CERT_DIR"/kubelet-client-*.pem "$CERT_DIR"/kubelet-server-*.pem
    # These links would start k0s, which would join again with its token.
    is_kubeadm || print_existing "$ROOT"/run/k0s-*-kubelet-bootstrap-kubeconfig \
        "$UNIT_DIR"/*.wants/"$UNIT" "$ROOT"/etc/runlevels/*/k0sworker "$ROOT"/etc/rc?.d/???k0sworker
}

print_pods() { print_with_id "$ROOT_DIR"/pods/*; }

print_kubelet_entries() {
    print_pods
    print_with_id "$LOGS_DIR"/*_*_* "$ROOT"/var/log/containers/*_*_*.log
    print_in "$ROOT_DIR" cpu_manager_state memory_manager_state dra_manager_state dra_health_state \
        pod_status_manager_state allocated_pods_state actuated_pods_state graceful_node_shutdown_state \
        pod-resources/kubelet.sock pods-api/pods-api.sock
    # Each CSI volume is an entry, so that a folder "csi" from before the join does not make all of them the owner's.
    print_existing "$ROOT_DIR"/plugins/kubernetes.io/[!c]* "$ROOT_DIR"/plugins/kubernetes.io/csi/*/* \
        "$ROOT_DIR"/image_manager/pull*/sha256-*
    print_in "$ROOT/var/lib/kubelet/device-plugins" kubelet.sock kubelet_internal_checkpoint
}

# The last ones show whose the node is, so they are the last to go.
print_join_entries() {
    if is_kubeadm; then
        print_in "$KUBELET_DIR" config.yaml instance-config.yaml kubeadm-flags.env
    else
        print_in "$DATA_DIR/bin" containerd containerd-shim containerd-shim-runc-v1 containerd-shim-runc-v2 kubelet \
            runc xtables-legacy-multi xtables-nft-multi iptables iptables-save iptables-restore ip6tables \
            ip6tables-save ip6tables-restore
        print_in "$DATA_DIR" containerd kubelet-config.yaml worker-profile.yaml
        print_in "$ROOT/run/k0s" containerd containerd.sock containerd.sock.ttrpc containerd.pid containerd-cri.toml \
            kubelet kubelet.pid k0s.yaml k0s.yaml.lock nllb status.sock
        grep -ls k0s_managed=true "$ROOT/etc/k0s/containerd.toml"
        print_existing "$JOIN_FILE"
    fi
    print_existing "$CA_FILE"
}

print_all_entries() {
    print_credentials
    print_kubelet_entries
    print_join_entries
}

# Call this before the join, which writes through a link.
record_owners_entries() { { print_all_entries; print_join_entries | with_each_line readlink -e; } | record_as_owners; }

# The next three functions read one entry a line.

without_owners() {
    while IFS= read -r entry; do
        [ -e "$OWNERS_DIR$entry" ] || [ -L "$OWNERS_DIR$entry" ] || printf '%s\n' "$entry"
    done
}

record_as_owners() {
    # A file may be a key.
    install -d -m 700 "$OWNERS_DIR" || return
    while IFS= read -r entry; do
        if [ -d "$entry" ]; then
            mkdir -p "$OWNERS_DIR$entry"
        else
            mkdir -p "$OWNERS_DIR${entry%/*}" && cp -a "$entry" "$OWNERS_DIR$entry"
        fi || return
    done
    find "$OWNERS_DIR" -type f -exec sync {} +
}

# Where nobody has looked before the join, the age of an entry has to tell.
record_older_as_owners() {
    while IFS= read -r entry; do
        find "$entry" -prune ! -newer "$STATE_DIR/lending"
    done | without_owners | record_as_owners
}

# The join and the kubelet have overwritten them. The link to a log that the kubelet has deleted is of no use.
put_back_owners_files() {
    find "$OWNERS_DIR" ! -type d ! -name '*.log' 2>/dev/null | while IFS= read -r copy; do
        entry=${copy#"$OWNERS_DIR"}
        [ ! -L "$entry" ] || rm -f "$entry"
        cp -a "$copy" "$entry"
    done
}
