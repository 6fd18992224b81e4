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

# set_clock HTTP_DATE UPTIME_AT_THAT_MOMENT
set_clock() {
    # date(1) takes an empty text for midnight.
    [ -n "$1" ] || return 1
    cluster_time=$(date -u -d "$1" +%s) && is_unix_time "$cluster_time" || return 1
    remember_until_boot boot-time $((cluster_time - $2))
}

note_wall_offset() {
    read_clock
    offset=$((now - $(date +%s)))
    recall wall-offset || fact=0
    change=$((offset - fact))
    [ "${change#-}" -le 2 ] || remember wall-offset "$offset"
}

utc_time() { date -u -d "@$1" +%Y-%m-%dT%H:%M:%SZ; }

local_time() { date -d "@$1" '+%a %Y-%m-%d %H:%M:%S %Z'; }
