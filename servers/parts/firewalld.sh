# Adds and removes the cluster's rules in firewalld.

firewalld_runs() { has firewall-cmd && firewall-cmd --state >/dev/null 2>&1; }

# rich_rule NETWORK PORT/PROTOCOL
rich_rule() {
    case $1 in *:*) family=ipv6 ;; *) family=ipv4 ;; esac
    echo "rule family=$family source address=$1 port port=${2%/*} protocol=${2#*/} accept"
}

admit_in_firewalld() {
    for zone in $({ zones_of_sources "$1" && zones_of_interfaces "$1"; } | sort -u); do
        for port in "$(ssh_port)/tcp" 10250/tcp "$tunnel_port/udp"; do
            for scope in permanent runtime; do
                add_to_firewalld "$scope" "$zone" rich-rule "$(rich_rule "$1" "$port")"
            done
        done
    done
}

admit_pods_in_firewalld() {
    if [ -z "$pod_range" ]; then
        refuse "firewalld is running, and has to admit the cluster's Pods." \
            "Name the Pod range under 'pod_range' in preparation.yaml, or with --pod-range."
        return
    fi
    zone=$(firewall-cmd --get-zone-of-source="$pod_range" 2>/dev/null) || zone=trusted
    [ "${zone:-trusted}" = trusted ] || refuse "firewalld has the Pod range in its zone $zone." \
        "If the owner agrees, take the source $pod_range out of that zone, at once and permanently."
    for scope in permanent runtime; do add_to_firewalld "$scope" trusted source "$pod_range"; done
}

# A packet meets the zone that has its source, and otherwise that of its interface. Any source but a network of IPv4
# may have some of the cluster's addresses. The single addresses that an owner blocks stay blocked.
zones_of_sources() {
    firewall-cmd --get-active-zones | awk -v network="$1" "$AWK_NETWORKS"'
        /^[^ ]/ { zone = $1 }
        $1 == "sources:" && zone != "trusted" {
            for (i = 2; i <= NF; i++) {
                may_have_some = !is_ipv4($i) || !is_ipv4(network) || covers(network, $i)
                if (covers($i, network) || (may_have_some && zone !~ /^(drop|block)$/)) print zone
            }
        }'
}

# After a reboot, an interface is in its permanent zone.
zones_of_interfaces() {
    interfaces=$(interfaces_to "$1")
    for interface in ${interfaces:-none}; do
        for scope in --permanent ''; do
            firewall-cmd $scope --get-zone-of-interface="$interface" 2>/dev/null | grep -x '[^ ]\+' ||
                firewall-cmd --get-default-zone
        done
    done
}

# ask_firewalld query|add|remove SCOPE ZONE KIND VALUE
ask_firewalld() {
    if [ "$2" = permanent ]; then
        firewall-cmd --permanent --zone="$3" "--$1-$4=$5"
    else
        firewall-cmd --zone="$3" "--$1-$4=$5"
    fi
}

add_to_firewalld() {
    note_as_wanted firewalld "$@"
    ! ask_firewalld query "$@" >/dev/null && will "add to firewalld's $1 zone $2: $4" || return 0
    add_to_record firewalld "$@"
    quietly ask_firewalld add "$@"
}

remove_from_firewalld() {
    if ! firewalld_runs; then
        [ "$1" = runtime ] || stays "'$4' in the zone $2, because firewalld is not running."
    elif ask_firewalld query "$@" >/dev/null && will "remove from firewalld's $1 zone $2: $4"; then
        quietly ask_firewalld remove "$@"
    fi
}
