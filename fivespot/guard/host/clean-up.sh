# All that undoes a join, in its order. It is the same with and without the guard, and before the next join.

# Seconds. k0smotron would wait for ever, with one of the five workers that all servers share.
UNDO_LIMIT=105
CLEAN_UP="sh $STATE_DIR/fivespot-host clean-up"

# The provider's command. k0smotron may run it twice, and also runs it after a join that was refused.
clean_up() {
    need_root
    read_given_settings
    load_lending || return 0
    pick "$settings" host
    if differ "$fact" "$given_host" || is_other_host || is_lent_to_other_cluster; then
        log "this server is not cleaned up, because it is another host or lent to another cluster"
        return 0
    fi
    undo_in_time
    # The provider uploads the token before a join, so only this command may remove it.
    if reset_is_due || ! has_join_files; then rm -f "$TOKEN_FILE"; fi
    if reset_is_due; then
        # The guard clears the network once somebody has run the reset.
        [ "$window" = none ] || ask_systemd start --no-block fivespot-guard.service
        log "the clean-up has failed; to try again, run: $CLEAN_UP"
        return 1
    fi
    # The guard stays for the owner's commands. After a failure, the next join needs the record for another try.
    recall network-left
    [ "$window" != none ] || [ "$fact" = yes ] || rm -rf "$STATE_DIR" "$RUN_DIR"
}

# A process that cannot be killed would keep the output open, so its reader has a limit too.
undo_in_time() {
    mkdir -p "$RUN_DIR"
    # A second clean-up waits, or it would delete the files that the first puts back. Only root can hold this lock.
    (umask 077 && timeout -s KILL "$UNDO_LIMIT" flock "$RUN_DIR/lock" sh "$SELF" undo) </dev/null 2>&1 |
        timeout -s KILL "$UNDO_LIMIT" cat | while read -r line; do log "${line#fivespot-host: }"; done
}

undo_lending() {
    load_lending || return 0
    stop_guard
    # A provider that breaks a join off leaves it running.
    if has_our_mark; then kill_all join; fi
    if has_join_files && kubelet_is_ours; then
        # Releases up to 0.12.0, and joins without this script, have recorded no entries.
        [ -d "$OWNERS_DIR" ] || print_kubelet_entries | record_older_as_owners
        record_kubelet_folders
        remember resetting yes
        print_credentials | without_owners | with_each_line rm -f
    fi
    end_lending removed
    if reset_is_due; then reset_node; fi
    if ! reset_is_due && has_our_mark; then rm -f "$MARK"; fi
    clear_network
}

stop_guard() { [ ! -e "$GUARD_UNIT" ] || systemctl stop fivespot-guard.service; }

remove_guard() {
    [ -e "$GUARD_UNIT" ] || [ -e "$PROGRAM_DIR" ] || return 0
    systemctl --quiet disable --now fivespot-guard.service
    for folder in "$UNIT_DIR/kubelet.service.d" "$UNIT_DIR/k0sworker.service.d"; do
        rm -f "$folder/fivespot-guard.conf"
        rmdir "$folder" 2>/dev/null
    done
    rm -rf "$COMMAND_LINK" "$PROGRAM_DIR" "$GUARD_UNIT" && systemctl daemon-reload
}
