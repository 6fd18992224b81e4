# What the manager has sent, and where the kubelet has its files.
#
# Settings are words of the form NAME=VALUE. In a value, % and three octal digits stand for a byte, so that no text of
# a spec means anything to a shell. $GIVEN has those of the command, and the fact "settings" those of the latest lending.
#
#   cluster        the namespace, name and uid of the Cluster
#   host           the hostID
#   name           the name of the ScheduledMachine
#   endpoint       the address and port at which the provider logs in
#   distribution   kubeadm or k0s
#   lending        the name that the receipt repeats; this and the next two only with the guard
#   window         the start of the schedule's window
#   stop-at        when the guard begins to stop, in Unix seconds, or "never"
#
# The others are paths, which use_layout reads.

# pick SETTINGS NAME [DEFAULT]: set $fact.
pick() {
    fact=${3:-}
    for word in $1; do
        case $word in "$2"=*) fact=${word#*=} ;; esac
    done
    case $fact in *%*) fact=$(printf %b "$(echo "$fact" | sed 's/%/\\0/g')") ;; esac
}

# A lending without the guard is named after its Cluster, and has no window.
read_given_settings() {
    pick "$GIVEN" cluster && given_cluster=$fact
    pick "$GIVEN" host && given_host=$fact
    pick "$GIVEN" name && given_name=$fact
    pick "$GIVEN" endpoint && given_endpoint=$fact
    pick "$GIVEN" distribution && given_distribution=$fact
    pick "$GIVEN" lending "$given_cluster" && given_lending=$fact
    pick "$GIVEN" window none && given_window=$fact
    pick "$GIVEN" stop-at never && given_stop_at=$fact
}

# differ A B: what is not known differs from nothing.
differ() { [ -n "$1" ] && [ -n "$2" ] && [ "$1" != "$2" ]; }

# Whether this server was prepared as another host than the manager means. Sets $mismatch.
is_other_host() {
    prepared_id=$(print_prepared host-id)
    if [ -n "$prepared_id" ] && [ -n "$given_host" ]; then
        mismatch="it was prepared with the hostID $prepared_id, and the spec has $given_host"
        differ "$prepared_id" "$given_host"
        return
    fi
    # A server that was renamed keeps its address, and one that was renumbered keeps its name.
    listed=$(print_prepared listed-as)
    mismatch="it was prepared as ${listed%% *} at ${listed#* }, and the spec is for $given_name at $given_endpoint"
    differ "${listed%% *}" "$given_name" && differ "${listed#* }" "$given_endpoint"
}

print_prepared() { cat "$ROOT/var/lib/fivespot-prepare/$1" 2>/dev/null; }

is_lent_to_other_cluster() { pick "$settings" cluster && differ "$fact" "$given_cluster"; }

# use_layout DISTRIBUTION SETTINGS
#
#   KUBELET_DIR   the folder that the reset empties
#   ROOT_DIR      the folder with the Pods' volumes, which is the same unless the spec moves it
#   JOIN_FILE     what a join writes before the kubelet has credentials
#   AUTHORITY     what kubeadm keeps of a join that has failed
#   FLAGS_FILE    the file with the kubelet's flags
#   RESET         the command that undoes a join
use_layout() {
    case $1 in
    kubeadm) use_kubeadm_layout "$2" ;;
    k0s) use_k0s_layout "$2" ;;
    # The guards up to release 0.11.0 have stored this name.
    k0s-standard-folder) use_k0s_layout root-dir=/var/lib/kubelet ;;
    *) return 1 ;;
    esac
    CERTIFICATE=$CERT_DIR/kubelet-client-current.pem
    MARK=$KUBELET_DIR/fivespot-lending
}

use_kubeadm_layout() {
    UNIT=kubelet.service
    pick "$1" socket /run/containerd/containerd.sock && SOCKET=$fact
    pick "$1" root-dir /var/lib/kubelet && ROOT_DIR=$ROOT$fact
    pick "$1" cert-dir /var/lib/kubelet/pki && CERT_DIR=$ROOT$fact
    KUBELET_DIR=$ROOT/var/lib/kubelet
    KUBELET_CONF=$ROOT/etc/kubernetes/kubelet.conf
    JOIN_FILE=$ROOT/etc/kubernetes/bootstrap-kubelet.conf
    AUTHORITY=$ROOT/etc/kubernetes/pki/ca.crt
    FLAGS_FILE=$KUBELET_DIR/kubeadm-flags.env
    # That phase empties /var/lib/etcd on a worker too.
    RESET="kubeadm reset --force --skip-phases=remove-etcd-member --cri-socket unix://$SOCKET"
}

use_k0s_layout() {
    UNIT=k0sworker.service
    pick "$1" socket /run/k0s/containerd.sock && SOCKET=$fact
    pick "$1" data-dir /var/lib/k0s && KUBELET_CONF=$ROOT$fact/kubelet.conf
    pick "$1" root-dir "$fact/kubelet" && ROOT_DIR=$ROOT$fact
    pick "$1" cert-dir "$fact/pki" && CERT_DIR=$ROOT$fact
    KUBELET_DIR=$ROOT/var/lib/k0s/kubelet
    JOIN_FILE=$UNIT_DIR/$UNIT
    has_systemd || JOIN_FILE=$ROOT/etc/init.d/k0sworker
    AUTHORITY=
    FLAGS_FILE=$JOIN_FILE
    pick "$1" k0s-dir
    RESET="${fact:+$ROOT$fact/}k0s reset"
    [ "$SOCKET" = /run/k0s/containerd.sock ] || RESET="$RESET --cri-socket=remote:unix://$SOCKET"
    # k0s deletes all of a folder that it is given, so it gets none that the owner may share.
    if [ "$ROOT_DIR" = "$ROOT/var/lib/kubelet" ]; then
        KUBELET_DIR=$ROOT_DIR
        RESET="$RESET --kubelet-root-dir=/var/lib/kubelet"
    fi
}

# Print the reset with the program's full path, because sudo may not look in /usr/local/bin.
reset_command() { echo "$(command -v "${RESET%% *}" || echo "${RESET%% *}") ${RESET#* }"; }
