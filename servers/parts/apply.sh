# The commands check and apply.

# The user comes last, so that the cluster cannot log in to a server that is half prepared.
prepare() {
    record_host_id
    record_name_and_endpoint
    record_cluster_folders
    record_forwarding
    # A join enables the kubelet.
    [ "$(unit_state kubelet)" = enabled ] || add_to_record enable kubelet
    install_packages
    hold_package kubelet
    hold_package kubeadm
    configure_containerd
    start_containerd
    record_owners_images
    put_file "$KUBELET_DROP_IN"
    put_forwarding_services
    [ -z "$owner" ] || prepare_workstation
    reload_systemd
    rest_kubelet
    forward_packets
    open_firewall
    add_user
}

run_apply() {
    if is_lent; then
        echo "Skipped: it is lent. Run this again when it is back."
        exit 3
    fi
    check_system
    check_is_no_node
    check_user_is_ours
    # What follows asks the programs of the server, and downloads package lists.
    stop_if_refused
    check_sshd
    check_containerd_is_a_service
    check_bridges
    check_gpu_containers
    prepare
    stop_if_refused
    if [ "$command" = apply ]; then
        planning=false
        store_record
        prepare
    fi
    warn_of_missing_route
    warn_of_own_firewall
    warn_of_kubeadms_proxy
    warn_of_containerds_proxy
    name_what_the_record_does_not_know
    name_what_is_no_longer_wanted
    if [ ! -e "$SCRATCH/plan" ]; then
        echo "Nothing has to be changed."
    elif $planning; then
        cat "$SCRATCH/plan"
        echo "Nothing was changed."
        return
    else
        echo "All changes are made."
    fi
    # prepare.yaml replaces this line by the result of its login.
    echo "No login was tried. Try one from another computer: ssh -T -i KEYFILE lending@$name sudo -n true"
}
