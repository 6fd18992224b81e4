# The owner's commands. None of them needs the network.

show_status() {
    if ! load_lending; then
        echo "Not known: the guard has no record of a lending."
        return 2
    fi
    if recall vacated; then
        show_vacated "$fact"
        return
    fi
    if recall ended; then
        echo "Lent: the cluster's jobs are being stopped."
    elif recall stop-at && is_unix_time "$fact"; then
        echo "Lent until $(local_time "$fact") at the latest, unless the cluster moves that time."
        echo "Stopping its jobs then takes up to 30 seconds."
    else
        echo "Lent, with no end set."
    fi
    ask_systemd --quiet is-active fivespot-guard.service ||
        echo "The guard is not running, and will stop nothing. As root: systemctl start fivespot-guard"
    return 1
}

# The server may have joined without the guard since, also with the other distribution.
show_vacated() {
    for candidate in k0s kubeadm; do
        use_distribution "$candidate"
        if ! none_running shim || { [ -e "$KUBELET_CONF" ] && ask_systemd --quiet is-active "$UNIT"; }; then
            echo "Not known: a kubelet or Pods are running that are not of a guarded lending. The guard leaves them alone."
            return 2
        fi
    done
    recall ended
    echo "Yours. The last guarded lending ended on $(local_time "$1") ($fact)."
}

take_back() {
    need_root
    if load_lending; then
        mkdir -p "$RUN_DIR"
        remember taken-back "$window"
        end_lending take-back
        # The service sends the receipt. Usually it is running already.
        ask_systemd start --no-block fivespot-guard.service
    fi
    show_status
}

uninstall() {
    need_root
    if load_lending; then
        recall vacated || fail "this server is lent; first run: fivespot-host take-back"
        if kubelet_is_ours; then
            # The clean-up has not come. Without the guard, this kubelet would join again at the next boot.
            systemctl --quiet disable --now "$UNIT" || fail "$UNIT cannot be disabled"
            say "disabled $UNIT, which the last lending has left; before the next join, run: $distribution reset"
        fi
        rm -f "$MARK"
    fi
    systemctl --quiet disable --now fivespot-guard.service
    remove_drop_ins
    rm -rf "$UNIT_DIR/fivespot-guard.service" "$COMMAND_LINK" "$PROGRAM_DIR" "$STATE_DIR" "$RUN_DIR" "$DELIVERY_DIR" ||
        fail "some files could not be removed"
    systemctl daemon-reload
    echo "The guard is removed. The next guarded lending installs it again."
}
