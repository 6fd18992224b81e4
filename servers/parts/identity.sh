# Makes sure that this is the server that the list means.

short_name() { echo "${1%%.*}" | tr '[:upper:]' '[:lower:]'; }

check_host_name() {
    read -r host_name <"$ROOT/proc/sys/kernel/hostname"
    ! $any_name || name=$host_name
    [ "$(short_name "$host_name")" = "$(short_name "$name")" ] ||
        refuse "The computer at this address is $host_name, and not $name." "Correct the address or the name in the list."
}

# The option may only have been left out, so an ID is never removed.
record_host_id() {
    [ -n "$host_id" ] && [ "$host_id" != "$(noted host-id)" ] && will "record its hostID" || return 0
    note host-id "$host_id"
}

record_name_and_endpoint() {
    [ -n "$endpoint" ] && [ "$name $endpoint" != "$(noted listed-as)" ] && will "record its name and address" || return 0
    note listed-as "$name $endpoint"
}
