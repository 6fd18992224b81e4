# The cluster's time. This server's clock may be wrong, or be set during the night.
#
# Each answer of the API server has the time. From there the guard counts the seconds since boot, which nobody can set.
# Only until the first answer after a boot does it use the server's clock, corrected by its last known error.

is_unix_time() {
    case $1 in
    # A leading zero would be read as octal, and twelve digits are no time of ours.
    "" | 0* | *[!0-9]* | ????????????*) return 1 ;;
    esac
}

# Set $uptime.
read_uptime() { IFS=. read -r uptime _ <"$ROOT/proc/uptime"; }

# Set $uptime, and $now in Unix seconds.
read_clock() {
    read_uptime
    if recall boot-time; then
        now=$((fact + uptime))
    else
        recall wall-offset || fact=0
        now=$(($(date +%s) + fact))
    fi
}

# Whether the host's time is this one or earlier. If it has been lost, the owner wins.
stops_by() {
    recall stop-at
    [ "$fact" != never ] || return 1
    ! is_unix_time "$fact" || [ "$fact" -le "$1" ]
}
