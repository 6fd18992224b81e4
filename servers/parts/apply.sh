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
    record_owners_logs
    put_file "$KUBELET_DROP_IN"
    put_forwarding_services
    [ -z "$owner" ] || prepare_workstation
    reload_systemd
    rest_kubelet
    forward_packets
    open_firewall
    add_user
}

# prepare.yaml replaces this line by the result of its login.
say_that_no_login_was_tried() {
    echo "No login was tried. Try one from another computer: ssh -T -i KEYFILE lending@$name sudo -n true"
}

# A change of keys disturbs no job, and cannot wait: the cluster needs its new key for the clean-up.
change_keys_of_lent_server() {
    home=$(home_of_lending)
    authorize_key "$ROOT$home"
    [ -e "$SCRATCH/plan" ] || return 0
    was_prepared || refuse "It is lent, and this script has not added its user lending, whose keys would change." \
        "Change $home/.ssh/authorized_keys yourself."
    is_home_of_lending "$home" || refuse "It is lent, and the user lending cannot use its home, so no key can change." \
        "Run this again when it is back."
    stop_if_refused
    if [ "$command" = apply ]; then
        planning=false
        store_record
        authorize_key "$ROOT$home"
    else
        cat "$SCRATCH/plan"
    fi
}

skip_lent_server() {
    if getent passwd lending >/dev/null; then
        change_keys_of_lent_server
        echo "Skipped: it is lent, so only its keys are done. Run this again when it is back."
        [ "$command" = check ] || say_that_no_login_was_tried
    else
        echo "Skipped: it is lent. Run this again when it is back."
    fi
    # clean_up takes any other code than 0 in the second pass for a failed step.
    planning=true
    exit 3
}

run_apply() {
    if is_lent; then skip_lent_server; fi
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
    say_that_no_login_was_tried
}
