# What the manager has sent, and where the join writes its files.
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
#   expect-clean   "yes" in a rehearsal's second join, which tests the clean-up before it
#
# The others are paths, which use_layout reads.

JOIN_CONFIGURATION=/run/kubeadm/kubeadm-join-config.yaml
K0S_SOCKET=/run/k0s/containerd.sock

# pick SETTINGS NAME [DEFAULT]: set $fact.
pick() {
    fact=
    for word in $1; do
        case $word in "$2"=*) fact=${word#*=} ;; esac
    done
    case $fact in
    "") fact=${3:-} ;;
    *%*) fact=$(printf %b "$(echo "$fact" | sed 's/%/\\0/g')") ;;
    esac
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
#   KUBELET_DIR   the folder with our mark
#   ROOT_DIR      the folder with the Pods' volumes, which is the same unless it is moved
#   TOKEN_FILE    what the provider uploads for the join
#   JOIN_FILE     what a join writes before the kubelet has credentials
#   FLAGS_FILE    the file with the kubelet's flags
#   RESET         the command that removes the Pods from the runtime
use_layout() {
    case $1 in
    kubeadm) use_kubeadm_layout "$2" ;;
    k0s) use_k0s_layout "$2" ;;
    # The guards up to release 0.11.0 have stored this name.
    k0s-standard-folder) use_k0s_layout root-dir=/var/lib/kubelet ;;
    *) return 1 ;;
    esac
    LOGS_DIR=$ROOT/var/log/pods
    MARK=$KUBELET_DIR/fivespot-lending
    use_folders "$2"
}

# use_folders SETTINGS: move the kubelet's folders that these settings name.
use_folders() {
    pick "$1" root-dir "${ROOT_DIR#"$ROOT"}" && ROOT_DIR=$ROOT$fact
    pick "$1" cert-dir "${CERT_DIR#"$ROOT"}" && CERT_DIR=$ROOT$fact
    pick "$1" logs-dir "${LOGS_DIR#"$ROOT"}" && LOGS_DIR=$ROOT$fact
    CERTIFICATE=$CERT_DIR/kubelet-client-current.pem
}

is_kubeadm() { [ "$UNIT" = kubelet.service ]; }

use_kubeadm_layout() {
    UNIT=kubelet.service
    pick "$1" socket /run/containerd/containerd.sock && SOCKET=$fact
    KUBELET_DIR=$ROOT/var/lib/kubelet
    ROOT_DIR=$KUBELET_DIR
    CERT_DIR=$KUBELET_DIR/pki
    KUBELET_CONF=$ROOT/etc/kubernetes/kubelet.conf
    BOOTSTRAP_CONF=$ROOT/etc/kubernetes/bootstrap-kubelet.conf
    pick "$1" ca-file /etc/kubernetes/pki/ca.crt && CA_FILE=$ROOT$fact
    TOKEN_FILE=$ROOT$JOIN_CONFIGURATION
    JOIN_FILE=$BOOTSTRAP_CONF
    FLAGS_FILE=$KUBELET_DIR/kubeadm-flags.env
    RESET="kubeadm reset --force --skip-phases=remove-etcd-member --cri-socket unix://$SOCKET"
}

use_k0s_layout() {
    UNIT=k0sworker.service
    pick "$1" socket "$K0S_SOCKET" && SOCKET=$fact
    pick "$1" data-dir /var/lib/k0s && DATA_DIR=$ROOT$fact
    pick "$1" root-dir "$fact/kubelet" && ROOT_DIR=$ROOT$fact
    CERT_DIR=$ROOT_DIR/pki
    KUBELET_DIR=$ROOT/var/lib/k0s/kubelet
    [ "$ROOT_DIR" != "$ROOT/var/lib/kubelet" ] || KUBELET_DIR=$ROOT_DIR
    KUBELET_CONF=$DATA_DIR/kubelet.conf
    BOOTSTRAP_CONF=$DATA_DIR/kubelet-bootstrap.conf
    CA_FILE=$DATA_DIR/pki/ca.crt
    pick "$1" token-file /etc/k0s.token && TOKEN_FILE=$ROOT$fact
    JOIN_FILE=$UNIT_DIR/$UNIT
    has_systemd || JOIN_FILE=$ROOT/etc/init.d/k0sworker
    FLAGS_FILE=$JOIN_FILE
    pick "$1" k0s-dir
    RESET="${fact:+$ROOT$fact/}k0s reset --cri-socket=remote:unix://$SOCKET"
}
