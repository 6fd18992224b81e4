# Starts, masks and disables units.

KUBELET_DROP_IN=/etc/systemd/system/kubelet.service.d/workstation.conf

is_active() { systemctl --quiet is-active "$1"; }

unit_state() { systemctl is-enabled "$1" 2>/dev/null || true; }

start_service() {
    { is_pending "$1" || [ "$(unit_state "$1")" != enabled ] || ! is_active "$1"; } &&
        will "start $1, now and at each boot" || return 0
    add_to_record enable "$1"
    quietly systemctl enable "$1"
    quietly systemctl restart "$1"
    rm -f "$record/pending/$1"
}

mask_unit() {
    note_as_wanted mask "$1"
    [ "$(unit_state "$1")" != masked ] && will "mask $1" || return 0
    add_to_record mask "$1"
    quietly systemctl mask "$1"
}

reload_systemd() {
    is_pending reload && will "reload systemd" || return 0
    quietly systemctl daemon-reload
    rm "$record/pending/reload"
}

# The package starts the kubelet, and systemd does not check a condition between two automatic restarts.
rest_kubelet() {
    is_pending kubelet && will "let the kubelet rest while the server is not lent" || return 0
    # A kubelet that is from no package may have no unit.
    [ -e "$ROOT/var/lib/kubelet/config.yaml" ] || systemctl stop kubelet 2>/dev/null || true
    rm "$record/pending/kubelet"
}

# The kubelet goes before its package, which would leave the links that enable it.
stop_kubelet() {
    is_recorded enable kubelet && [ "$(unit_state kubelet)" = enabled ] && will "disable the kubelet" || return 0
    quietly systemctl disable --now kubelet
}

# Only the script's own services are stopped, because the owner may have come to use another.
disable_unit() {
    [ "$(unit_state "$1")" = enabled ] && will "disable $1" || return 0
    case $1 in
    lending-*) quietly systemctl disable --now "$1" ;;
    *) quietly systemctl disable "$1" ;;
    esac
}
