# The commands check-undo and undo.

undo_change() {
    case $1 in
    user) remove_user ;;
    file) restore_file "$2" ;;
    folder) remove_empty_folder "$2" ;;
    package) purge_package "$2" ;;
    hold) release_package "$2" ;;
    mask) [ "$(unit_state "$2")" != masked ] || ! will "unmask $2" || quietly systemctl unmask "$2" ;;
    enable) disable_unit "$2" ;;
    forwarding) [ "$2" != off ] || stop_forwarding ;;
    ufw) remove_ufw_rule "$2" ;;
    firewalld) echo "$2" | { read -r scope zone kind value && remove_from_firewalld "$scope" "$zone" "$kind" "$value"; } ;;
    esac
}

undo() {
    ! was_prepared || remove_traces_of_lendings
    stop_kubelet
    tac "$record/changes" >"$SCRATCH/backwards"
    while read -r kind subject <&3; do
        undo_change "$kind" "$subject"
    done 3<"$SCRATCH/backwards"
    reload_systemd
    is_pending restart && will "restart containerd" || return 0
    # containerd has made this folder for our settings, and makes it again if the owner's have it too.
    remove_empty_folder /opt/containerd
    ! is_active containerd || quietly systemctl restart containerd
}

run_undo() {
    if [ ! -d "$STORED_RECORD" ]; then
        ! getent passwd lending >/dev/null ||
            echo "Check: It has a user lending, which this script has not added. If that is the cluster's, remove it."
        echo "It is not prepared. Nothing was changed."
        return
    fi
    ! is_lent || refuse "It is lent." "Run 'kubectl fivespot reclaim $name --for 24h', and wait until it is back."
    stop_if_refused
    check_is_reset
    check_gpu_containers
    undo
    stop_if_refused
    if [ "$command" = check-undo ]; then
        echo "To do: remove the record ${STORED_RECORD#"$ROOT"}" >>"$SCRATCH/plan"
        cat "$SCRATCH/plan"
        echo "Nothing was changed."
        return
    fi
    planning=false
    store_record
    undo
    name_what_the_record_does_not_know
    mv "$STORED_RECORD" "$SCRATCH/undone"
    echo "It is no longer prepared."
}
