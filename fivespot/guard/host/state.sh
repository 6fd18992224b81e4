# What the script remembers, and whose the kubelet is.
#
# Each fact is a file with one line. It is read as data, and never run.
#
#   lending       the distribution, the name of the lending, and its window
#   settings      see settings.sh
#   authority     see authority.sh
#   folders       where the kubelet really keeps its files, in the form of settings
#   armed-at      the uptime at the beginning of the join
#   stop-at       the last time heard, in Unix seconds, or "never"
#   joined        the kubelet has got its certificate
#   node-uid      the Node that belongs to this lending
#   stale-label   a time that an earlier lending left on the Node, or "none"
#   wall-offset   see clock.sh
#   ended         why the lending is over
#   vacated       when the last process of the cluster was gone
#   left-behind   fingerprints of the files of the join at that moment
#   taken-back    the window in which the owner took the server back
#   kept-until    the time before which a take-back refuses any window
#   refused-window  the latest window that was refused for that reason, and its stop time
#   resetting     the reset has begun, and is not complete
#   found-unclean a join that expected a clean server has found this lending's node
#   network-left  a part of the cluster's network could not be removed, or "unchecked" for want of a program
#   calico-left   the removal of the cluster's Calico has begun, and is not complete
#   owners-routes the routes from before the join that look like Calico's
#   before-*      the kernel's settings before the kubelet started
#
# It also counts when the files "lending" and "vacated" were written.
# entries.sh has the folder "owners", and reset.sh the file "mounts".

PROGRAM_DIR=$ROOT/usr/local/lib/fivespot-host
COMMAND_LINK=$ROOT/usr/local/bin/fivespot-host
DELIVERY_DIR=$ROOT/run/fivespot-delivery
UNIT_DIR=$ROOT/etc/systemd/system
GUARD_UNIT=$UNIT_DIR/fivespot-guard.service
STATE_DIR=$ROOT/var/lib/fivespot-host
# This one is in memory, and empty after a boot.
RUN_DIR=$ROOT/run/fivespot-host
# After so many seconds a join is given up, so that a kubelet which somebody sets up later is not taken for its result.
JOIN_LIMIT=1800

say() { printf 'fivespot-host: %s\n' "$*" >&2; }

# The provider's commands run in no unit, so their output does not reach the journal by itself.
# k0smotron logs standard output, and discards standard error.
log() {
    printf 'fivespot-host: %s\n' "$1"
    timeout 3 logger -t fivespot-host -- "$1" 2>/dev/null
}

fail() {
    say "$*"
    exit 2
}

is_root() { [ "$(id -u)" = 0 ]; }

need_root() { is_root || fail "this needs root: use sudo"; }

# Whether this copy of the script has the guard's files.
has_guard() { command -v run_guard_command >/dev/null; }

has_systemd() { [ -d "$ROOT/run/systemd/system" ]; }

# A busy systemd must not hold up the guard.
ask_systemd() { timeout 3 systemctl "$@"; }

# ask_init VERB: for the kubelet's service under OpenRC or SysV.
ask_init() { timeout 30 "$(command -v rc-service || echo service)" "${UNIT%.service}" "$1" >/dev/null 2>&1; }

write_line() { printf '%s\n' "$2" >"$1.$$" && mv -f "$1.$$" "$1"; }

remember_until_boot() { write_line "$RUN_DIR/$1" "$2"; }

# Jobs can fill the disk, so a fact is kept in memory as well. Nothing waits for a slow disk to have it.
remember() {
    remember_until_boot "$1" "$2"
    write_line "$STATE_DIR/$1" "$2" || return 1
    sync "$STATE_DIR/$1" "$STATE_DIR" >/dev/null 2>&1 &
}

forget() { rm -f "$RUN_DIR/$1" "$STATE_DIR/$1"; }

# Set $fact, or fail if it is not known. Functions that run all night set variables, because $(...) costs a process.
recall() {
    fact=
    { read -r fact <"$RUN_DIR/$1" || read -r fact <"$STATE_DIR/$1"; } 2>/dev/null
}

# Set $distribution, $lending, $window, $settings and the paths from the latest lending, or fail if there was none.
load_lending() {
    recall lending || return 1
    distribution=${fact%% *}
    window=${fact##* }
    lending=${fact#* }
    lending=${lending% *}
    recall settings
    settings=$fact
    use_layout "$distribution" "$settings" || return
    recall folders
    use_folders "$fact"
}

# kubeadm keeps the CA of a join that has failed, and refuses the next join beside it. k0s does not mind one.
has_join_files() {
    [ -e "$KUBELET_CONF" ] || [ -e "$JOIN_FILE" ] || { is_kubeadm && [ -e "$CA_FILE" ]; }
}

# "armed-at" does not last over a boot, and neither does a join.
is_joining() { read_uptime && recall armed-at && [ $((uptime - fact)) -lt "$JOIN_LIMIT" ]; }

# Print one word for each of these files that exists.
join_fingerprints() {
    for file in "$KUBELET_CONF" "$JOIN_FILE"; do
        [ ! -e "$file" ] || { stat -c %Y "$file" && cat "$file"; } | cksum | awk '{ printf "%s-%s ", $1, $2 }'
    done
}

# The mark lies in the kubelet's folder: a reset removes it, and a rotation of the certificate does not.
has_our_mark() { { read -r marked <"$MARK"; } 2>/dev/null && [ "$marked" = "$lending" ]; }

# Whether the kubelet's setup is that of the latest lending, and not the owner's or that of a join without this script.
# The fingerprints notice a kubelet that somebody has set up after the lending without a reset.
kubelet_is_ours() {
    has_our_mark || return 1
    # The service looks at the CA only once, to save processes. A reset that has begun has looked too.
    ! has_join_files || [ -n "${saw_join:-}" ] || recall resetting || join_wrote_authority || return 1
    recall left-behind || return 0
    for fingerprint in $(join_fingerprints); do
        case " $fact " in
        *" $fingerprint "*) ;;
        *) return 1 ;;
        esac
    done
    # A reset that broke off may have removed some of the files.
    has_join_files
}
