# Lets the kernel forward the packets of Pods, without making the server a router.

NO_ROUTING=/usr/local/lib/lending-no-routing.sh

FORWARDING=$ROOT/proc/sys/net/ipv4/ip_forward
BRIDGE_FILTER=$ROOT/proc/sys/net/bridge/bridge-nf-call-iptables
SYSCTL_FILES='/etc/sysctl.d/*.conf /run/sysctl.d/*.conf /usr/local/lib/sysctl.d/*.conf /usr/lib/sysctl.d/*.conf'
FORWARDING_LINE='^[[:space:]]*-?net[./]ipv4[./](ip_forward|conf[./](all|[*])[./]forwarding)[[:space:]]*='

# Print the files with kernel settings that a boot applies after ours, in that order. Of two with one name, the first
# folder's counts.
later_sysctl_files() {
    existing "$SYSCTL_FILES" |
        awk -F / '$NF > "90-lending.conf" && !seen[$NF]++ { print $NF "/" $0 }' | sort -t / -k 1,1 | cut -d / -f 2-
    ! ufw_runs || existing /etc/ufw/sysctl.conf
}

check_forwarding_lasts() {
    last=$(later_sysctl_files | while read -r file; do grep -sHE "$FORWARDING_LINE" "$ROOT$file" || :; done | tail -n 1)
    echo "$last" | grep -qE '=[[:space:]]*0' || return 0
    file=$(readlink -f "${last%%:*}")
    refuse_or_warn "${file#"$ROOT"} turns forwarding off at each boot, and kubeadm then refuses to join." \
        "If the owner agrees, remove its line '$(echo "${last#*:}" | tr -d '\r')'."
}

forwards() { grep -qx 1 "$FORWARDING"; }

interfaces_with_addresses() {
    ip -4 -oneline address show 2>/dev/null | awk '$2 != "lo" && $2 ~ /^[A-Za-z0-9_.-]+$/ && !seen[$2]++ { print $2 }'
}

is_clusters_interface() {
    case $1 in cni0 | flannel* | cilium_* | *.calico | kube-* | tunl0) true ;; *) false ;; esac
}

# Succeed for a bridge whose ports all lead to containers or virtual machines.
is_inner_bridge() {
    ports=$ROOT/sys/class/net/$1/brif
    [ -d "$ports" ] && [ -z "$(find "$ports" -mindepth 1 ! -name 'veth*' ! -name 'vnet*' ! -name 'tap*' ! -name '*-nic')" ]
}

# An undo that leaves forwarding on leaves this table too, until the next boot.
keeps_networks_apart() { nft list tables 2>/dev/null | grep -qE '^table ip lending( |$)'; }

record_forwarding() {
    if ! forwards || keeps_networks_apart; then
        ! is_recorded forwarding off || return 0
        for interface in $(interfaces_with_addresses); do
            is_inner_bridge "$interface" || is_clusters_interface "$interface" || add_to_record network "$interface"
        done
        add_to_record forwarding off
    elif [ -z "$(recorded forwarding)" ] && ! has_own_text /etc/sysctl.d/90-lending.conf; then
        if [ "$(iptables --list-rules 2>/dev/null | grep -cx -e '-P FORWARD DROP' -e '-N DOCKER')" = 2 ]; then
            add_to_record forwarding docker
        else
            add_to_record forwarding on
        fi
    fi
}

# Print the services that keep forwarding from making the server a router. One that routes already needs none.
forwarding_services() {
    ! is_recorded forwarding off || echo lending-no-routing
    ! is_recorded forwarding docker || echo lending-docker-policy
}

put_forwarding_services() {
    ! is_recorded forwarding off || put_file "$NO_ROUTING"
    for service in $(forwarding_services); do put_file "/etc/systemd/system/$service.service"; done
}

forward_packets() {
    ! $planning || check_forwarding_lasts
    for service in $(forwarding_services); do start_service "$service"; done
    put_file /etc/modules-load.d/lending.conf
    put_file /etc/sysctl.d/90-lending.conf
    if [ ! -e "$BRIDGE_FILTER" ]; then
        ! has modprobe || modprobe --dry-run br_netfilter 2>/dev/null ||
            refuse "The running kernel lacks br_netfilter." "Reboot it. RHEL 10 first needs kernel-modules-extra."
        ! will "load br_netfilter" || quietly modprobe br_netfilter
    fi
    if ! forwards && will "let the kernel forward packets"; then echo 1 >"$FORWARDING"; fi
}

owners_files_that_forward() {
    for file in $(existing "$SYSCTL_FILES /etc/sysctl.conf /etc/ufw/sysctl.conf"); do
        [ "$file" = /etc/sysctl.d/90-lending.conf ] || ! grep -qsE "${FORWARDING_LINE}[[:space:]]*1" "$ROOT$file" ||
            echo "$file"
    done
}

# Print the files and interfaces for which the owner may have come to need forwarding.
users_of_forwarding() {
    owners_files_that_forward
    { existing '/sys/class/net/*/brif' | cut -d / -f 5 && interfaces_with_addresses; } | sort -u | while read -r interface; do
        is_recorded network "$interface" || is_clusters_interface "$interface" || echo "$interface"
    done
}

stop_forwarding() {
    user=$(users_of_forwarding | sed -n 1p)
    if forwards && [ -n "$user" ]; then
        stays "forwarding, because $user may need it. Until the next boot, the nftables table 'ip lending' still" \
            "keeps the server's networks apart."
    elif will "turn forwarding off"; then
        # The kernel would also begin to obey ICMP redirects, which the owner may have forbidden.
        redirects=$ROOT/proc/sys/net/ipv4/conf/all/accept_redirects
        obeys=$(cat "$redirects" 2>/dev/null) || true
        echo 0 >"$FORWARDING"
        [ -z "$obeys" ] || echo "$obeys" >"$redirects"
        nft delete table ip lending 2>/dev/null || true
    fi
}
