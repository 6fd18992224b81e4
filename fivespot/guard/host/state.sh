# Where things are, what the guard remembers, and whose the kubelet is.
#
# Each fact is a file with one line. It is read as data, and never run.
#
#   lending       the distribution, the name of the lending, and its window
#   stop-at       the last time heard, in Unix seconds, or "never"
#   joined        the kubelet has got its certificate
#   node-uid      the Node that belongs to this lending
#   stale-label   a time that an earlier lending left on the Node, or "none"
#   wall-offset   see clock.sh
#   ended         why the lending is over
#   vacated       when the last process of the cluster was gone
#   left-behind   fingerprints of the files of the join at that moment
#   taken-back    the window in which the owner took the server back
#   network-left  a part of the cluster's network could not be removed
#   calico-left   the removal of the cluster's Calico has begun, and is not complete
#   owners-routes the routes from before the join that look like Calico's
#   before-*      the kernel's settings before the kubelet started
#
# calico.sh also reads when the files "lending" and "vacated" were written.

PROGRAM_DIR=$ROOT/usr/local/lib/fivespot-host
COMMAND_LINK=$ROOT/usr/local/bin/fivespot-host
DELIVERY_DIR=$ROOT/run/fivespot-delivery
UNIT_DIR=$ROOT/etc/systemd/system
STATE_DIR=$ROOT/var/lib/fivespot-host
# This one is in memory, and empty after a boot.
RUN_DIR=$ROOT/run/fivespot-host

say() { printf 'fivespot-host: %s\n' "$*" >&2; }

fail() {
    say "$*"
    exit 2
}

is_root() { [ "$(id -u)" = 0 ]; }

need_root() { is_root || fail "this needs root: use sudo"; }

# A busy systemd must not hold up the guard.
ask_systemd() { timeout 3 systemctl "$@"; }

# JOIN_FILE is what a join writes before the kubelet has credentials. RESET is the command that undoes a join.
use_distribution() {
    case $1 in
    k0s)
        UNIT=k0sworker.service
        SOCKET=/run/k0s/containerd.sock
        KUBELET_DIR=$ROOT/var/lib/k0s/kubelet
        KUBELET_CONF=$ROOT/var/lib/k0s/kubelet.conf
        JOIN_FILE=$UNIT_DIR/$UNIT
        RESET="k0s reset"
        ;;
    k0s-standard-folder)
        use_distribution k0s
        KUBELET_DIR=$ROOT/var/lib/kubelet
        RESET="k0s reset --kubelet-root-dir=/var/lib/kubelet"
        ;;
    kubeadm)
        UNIT=kubelet.service
        SOCKET=/run/containerd/containerd.sock
        KUBELET_DIR=$ROOT/var/lib/kubelet
        KUBELET_CONF=$ROOT/etc/kubernetes/kubelet.conf
        JOIN_FILE=$ROOT/etc/kubernetes/bootstrap-kubelet.conf
        RESET="kubeadm reset --force --cri-socket unix://$SOCKET"
        ;;
    *) return 1 ;;
    esac
    CERTIFICATE=$KUBELET_DIR/pki/kubelet-client-current.pem
    MARK=$KUBELET_DIR/fivespot-lending
}

# Print it with the program's full path, because sudo may not look in /usr/local/bin.
reset_command() { echo "$(command -v "${RESET%% *}" || echo "${RESET%% *}") ${RESET#* }"; }

write_line() { printf '%s\n' "$2" >"$1.$$" && mv -f "$1.$$" "$1"; }

remember_until_boot() { write_line "$RUN_DIR/$1" "$2"; }

# Jobs can fill the disk, so a fact is kept in memory as well. Nothing waits for a slow disk to have it.
remember() {
    remember_until_boot "$1" "$2"
    write_line "$STATE_DIR/$1" "$2" || return 1
    sync "$STATE_DIR/$1" "$STATE_DIR" >/dev/null 2>&1 &
}

# Set $fact, or fail if it is not known. Functions that run all night set variables, because $(...) costs a process.
recall() {
    fact=
    { read -r fact <"$RUN_DIR/$1" || read -r fact <"$STATE_DIR/$1"; } 2>/dev/null
}

# Set $distribution, $lending, $window and the paths from the latest lending, or fail if there was none.
load_lending() {
    recall lending || return 1
    distribution=${fact%% *}
    window=${fact##* }
    lending=${fact#* }
    lending=${lending% *}
    use_distribution "$distribution"
}

has_join_files() { [ -e "$KUBELET_CONF" ] || [ -e "$JOIN_FILE" ]; }

# Print one word for each of them that exists.
join_fingerprints() {
    for file in "$KUBELET_CONF" "$JOIN_FILE"; do
        [ ! -e "$file" ] || { stat -c %Y "$file" && cat "$file"; } | cksum | awk '{ printf "%s-%s ", $1, $2 }'
    done
}

# Whether the kubelet's setup is that of the latest lending, and not the owner's or that of an unguarded join.
# The mark lies beside the kubelet's credentials: a reset removes it, and a rotation of the certificate does not.
# The fingerprints notice a kubelet that somebody has set up after the lending without a reset.
kubelet_is_ours() {
    { read -r marked <"$MARK"; } 2>/dev/null || return 1
    [ "$marked" = "$lending" ] || return 1
    recall left-behind || return 0
    for fingerprint in $(join_fingerprints); do
        case " $fact " in
        *" $fingerprint "*) ;;
        *) return 1 ;;
        esac
    done
    # A reset that broke off may have removed one of the two.
    has_join_files
}
