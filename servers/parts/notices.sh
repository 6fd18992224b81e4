# Names what a run leaves alone, although it may not be wanted.

# Print the command that removes a recorded change, if that change still grants or takes a right.
removal_of() {
    case "$1 $2" in
    ufw*) ! ufw_runs || ! ufw_rules | grep -qxF -- "allow $2" || echo "ufw delete allow $2" ;;
    firewalld*)
        echo "$2" | while read -r scope zone kind value; do
            ask_firewalld query "$scope" "$zone" "$kind" "$value" >/dev/null 2>&1 || continue
            echo "firewall-cmd$([ "$scope" = runtime ] || echo ' --permanent') --zone=$zone --remove-$kind='$value'"
        done
        ;;
    mask*.target) [ "$(unit_state "$2")" != masked ] || echo "systemctl unmask $2" ;;
    "file /etc/sudoers.d/take-back") ! is_as_written "$2" || echo "rm $2" ;;
    esac
}

# An option may only have been left out, so nothing is removed.
name_what_is_no_longer_wanted() {
    grep -vxFf "$SCRATCH/wanted" "$record/changes" | while read -r kind subject; do
        removal=$(removal_of "$kind" "$subject" </dev/null)
        case $kind in
        file) what="the former owner's right to take it back" ;;
        mask) what="the ban on suspending" ;;
        *) what="a rule of the firewall" ;;
        esac
        [ -z "$removal" ] || echo "Stays: $what, although the settings no longer ask for it. To remove it, run: $removal"
    done
}

# Either may be the owner's, so neither is changed.
name_what_the_record_does_not_know() {
    if [ -z "$(recorded forwarding)" ] && forwards && [ -z "$(owners_files_that_forward)" ]; then
        next="and then run this again at once, which turns it on for Pods, containers and virtual machines alone"
        ! $undoing || next="unless containers or virtual machines need it"
        echo "Check: It can route between its networks, and the record does not say whether it did so before." \
            "If the owner does not need that, run 'sysctl -w net.ipv4.ip_forward=0', $next."
    fi
    if is_recorded unknown rpcbind && [ "$(unit_state rpcbind.socket)" = enabled ]; then
        echo "Check: rpcbind listens on port 111, and the record does not say who has installed it." \
            "If nothing needs NFS version 3 or NIS, run 'systemctl mask --now rpcbind.socket rpcbind.service'."
    fi
}
