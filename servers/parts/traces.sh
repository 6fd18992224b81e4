# Removes what lendings have left, and tells it from what is the owner's.

clusters_images() { ctr --namespace k8s.io images list --quiet; }

# Before the first lending, an image in the kubelet's namespace is the owner's.
record_owners_images() {
    ! $planning && ! was_prepared || return 0
    for image in $(clusters_images); do add_to_record owners-image "$image"; done
}

remove_clusters_images() {
    if ! is_active containerd; then
        stays "the cluster's images, because containerd is not running."
    elif ! is_recorded unknown images; then
        for image in $(clusters_images); do
            is_recorded owners-image "$image" || quietly ctr --namespace k8s.io images remove --sync "$image"
        done
    elif [ -n "$(clusters_images)" ]; then
        stays "the images in containerd's namespace k8s.io, because the record does not say which are the owner's." \
            "'ctr --namespace k8s.io images list' shows them, and 'ctr --namespace k8s.io images remove NAME' removes one."
    fi
}

# The owner may use folders of these names too. The kubelet's links lead into its folders NAMESPACE_POD_UID.
logs_of_pods() {
    find "$ROOT/var/log/containers" -maxdepth 1 -regextype posix-extended -regex '.*/[a-z0-9._-]+' \
        -lname '/var/log/pods/*' -printf '/var/log/containers/%f\n' 2>/dev/null || true
    find "$ROOT/var/log/pods" -maxdepth 1 -regextype posix-extended -regex '.*/([a-z0-9.-]+_){2}[0-9a-f-]{32,36}' \
        -type d -printf '/var/log/pods/%f\n' 2>/dev/null || true
}

# Before the first lending, such logs are from a node that the owner has had.
record_owners_logs() { $planning || was_prepared || note owners-logs "$(logs_of_pods)"; }

remove_logs_of_pods() {
    noted owners-logs >"$SCRATCH/owners-logs"
    logs_of_pods | grep -vxFf "$SCRATCH/owners-logs" | while read -r path; do
        rm -rf --one-file-system "$ROOT$path" || true
    done
    rmdir "$ROOT/var/log/containers" "$ROOT/var/log/pods" 2>/dev/null || true
}

remove_traces_of_lendings() {
    if [ -x "$GUARD" ] && will "remove the guard"; then quietly "$GUARD" uninstall; fi
    will "remove the cluster's images, logs and network plugin" || return 0
    remove_clusters_images
    # The owner may have installed k3s since, which has its logs in the same folders.
    [ -z "$(other_node)" ] || return 0
    remove_logs_of_pods
    for path in /etc/cni/net.d/10-flannel.conflist /var/lib/cni/flannel /var/lib/cni/networks/cbr0 \
        /run/cluster-api /run/kubeadm "$LENDING_STATE" /run/fivespot-host; do
        rm -rf --one-file-system "$ROOT$path"
    done
    if is_recorded folder /opt/cni; then
        rm -f "$ROOT/opt/cni/bin/flannel"
    elif [ -e "$ROOT/opt/cni/bin/flannel" ]; then
        stays "/opt/cni/bin/flannel, because it may have come with the owner's programs in that folder."
    fi
}
