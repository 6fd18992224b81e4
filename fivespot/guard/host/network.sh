# What kube-proxy and the network plugin leave after a reset. The next Node gets another range of Pod addresses, and
# the old rules would send the owner's connections to Pods that cannot answer.
#
# Everything is removed by its name. A copy of the firewall from before the join would undo the owner's later changes.

# Each of these has the Node's range, from which an early Pod would make the old bridge again. Flannel's file in
# /etc/cni/net.d has none, and stays: without it, early Pods would land in a network of the owner's.
POD_RANGE_FILES="/run/flannel/subnet.env /etc/cni/net.d/10-kuberouter.conflist"
CLUSTER_INTERFACES='cni0|kube-bridge|flannel(-v6)?[.][0-9]+'
CLUSTER_TABLES='ip6? (kube-proxy|flannel-ipv[46])'
CLUSTER_CHAINS='KUBE-(SERVICES|EXTERNAL-SERVICES|NODEPORTS|FORWARD|POSTROUTING|MARK-MASQ|PROXY-FIREWALL|PROXY-CANARY)'
CLUSTER_CHAINS="$CLUSTER_CHAINS|KUBE-(SVC|SVL|SEP|EXT|FW)-[A-Z0-9]+"
CLUSTER_CHAINS="$CLUSTER_CHAINS|KUBE-(KUBELET-CANARY|IPTABLES-HINT)|FLANNEL-(FWD|POSTRTG)"
# Seconds for one command.
NETWORK_COMMAND_LIMIT=20

# Call this after the reset, in which Calico still needs kube-proxy's rules to reach the cluster.
clear_network() {
    rm -f "$RUN_DIR/network-left"
    if ! await_end_of kubelet foreign shim container || { has_join_files && ! kubelet_is_ours; }; then
        note_leftover "the network stays as it is, because this server has another kubelet or its Pods"
        return
    fi
    remove_files "$POD_RANGE_FILES"
    if can_run iptables-save "iptables rules"; then remove_cluster_chains; fi
    if can_run nft "nftables tables"; then remove_tables; fi
    if can_run ip interfaces; then remove_interfaces "$CLUSTER_INTERFACES"; fi
    clear_calico
}

# note_leftover REASON: log it, and let `status` point to the journal.
note_leftover() {
    say "$1"
    remember_until_boot network-left yes
}

# can_run PROGRAM WHAT_IT_REMOVES
can_run() {
    command -v "$1" >/dev/null && return
    say "$1 is not installed, so any $2 of the cluster stay until the next boot"
    recall network-left || remember_until_boot network-left unchecked
    return 1
}

attempt() {
    timeout -s KILL "$NETWORK_COMMAND_LIMIT" "$@" && return
    note_leftover "this command has failed with status $?: $*"
    return 1
}

# remove WHAT COMMAND...
remove() {
    what=$1
    shift
    attempt "$@" && say "removed $what"
}

# remove_files LIST
remove_files() {
    for file in $1; do
        [ ! -e "$ROOT$file" ] || remove "$file" rm -f "$ROOT$file"
    done
}

remove_cluster_chains() {
    chains=$CLUSTER_CHAINS
    # While this setting is on, only that chain keeps the LAN away from the owner's ports on 127.0.0.1.
    if read_kernel_setting "$ROUTE_LOCALNET" && [ "$current" = 0 ]; then chains="$chains|KUBE-FIREWALL"; fi
    remove_chains_everywhere "Kubernetes and Flannel" "$chains" cbr0 ""
}

# remove_chains_everywhere WHOSE PATTERN CNI_NETWORK COMMENT_PREFIX
# A Pod brings its own iptables, which may use another backend than the server's.
remove_chains_everywhere() {
    outcome=0
    for program in iptables ip6tables iptables-nft ip6tables-nft iptables-legacy ip6tables-legacy; do
        if command -v "$program-save" >/dev/null; then remove_chains "$program" "$@" || outcome=1; fi
    done
    return "$outcome"
}

# remove_chains PROGRAM WHOSE PATTERN CNI_NETWORK COMMENT_PREFIX: fail if some may be left.
remove_chains() {
    unread=0
    saved=$(attempt "$1-save") || unread=1
    # It cannot show a table with a rule that nft or a newer iptables has written, and says so only in a comment.
    for table in $(printf '%s\n' "$saved" | sed -n 's/^# Table .\([a-z]*\). is incompatible.*/\1/p'); do
        unread=1
        note_leftover "$1 cannot read its table $table, so any chains of $2 in it stay"
        empty_service_chains "$1" "$table" "$3"
    done
    # A reset that cannot reach containerd leaves the host ports of the Pods.
    host_ports=$(printf '%s\n' "$saved" |
        awk -v jump="\"dnat name: .\"$4.\" .* -j CNI-DN-[0-9a-f]+\$" '$0 ~ jump { printf "|%s", $NF }')
    removals=$(printf '%s\n' "$saved" | print_chain_removals "$3$host_ports" "$5")
    if count=$(printf '%s\n' "$removals" | grep -c '^-X '); then
        printf '%s\n' "$removals" | remove "$count chains of $2 from $1" "$1-restore" --noflush --wait || return 1
    fi
    return "$unread"
}

# empty_service_chains PROGRAM TABLE PATTERN: these are the chains that divert or refuse the owner's connections.
empty_service_chains() {
    for chain in $(printf '%s\n' KUBE-SERVICES KUBE-EXTERNAL-SERVICES KUBE-PROXY-FIREWALL | grep -xE "$3"); do
        timeout -s KILL "$NETWORK_COMMAND_LIMIT" "$1" --wait -t "$2" -F "$chain" 2>/dev/null &&
            say "removed the rules of $chain from that table"
    done
}

# print_chain_removals PATTERN COMMENT_PREFIX: turn saved rules into commands that delete these chains, the jumps to
# them, and the rules with such a comment. Two of Calico's rules in FORWARD jump to none of its chains.
print_chain_removals() {
    awk -v pattern="^($1)\$" -v prefix="$2" '
        function is_jump() { return $(NF - 1) ~ /^-[jg]$/ && $NF ~ pattern }
        function has_comment() { return prefix != "" && index($0, " --comment \"" prefix) }
        /^\*/ { table = $0; count = 0; jumps = "" }
        /^:/ && substr($1, 2) ~ pattern { chains[++count] = substr($1, 2) }
        $1 == "-A" && $2 !~ pattern && (is_jump() || has_comment()) { jumps = jumps "\n-D" substr($0, 3) }
        $1 == "COMMIT" && count {
            print table jumps
            for (i = 1; i <= count; i++) print "-F", chains[i]
            for (i = 1; i <= count; i++) print "-X", chains[i]
            print "COMMIT"
        }'
}

remove_tables() {
    attempt nft list tables | grep -xE "table $CLUSTER_TABLES" | while read -r _ family table; do
        remove "the nftables table $family $table" nft delete table "$family" "$table"
    done
}

# remove_interfaces PATTERN: their addresses and routes go with them.
remove_interfaces() {
    for interface in $(attempt ip -o link show | awk -F ': ' '{ print $2 }' | grep -xE "$1"); do
        if has_port_in_use "$interface"; then
            note_leftover "the bridge $interface stays, because something else uses it"
        else
            remove "the interface $interface" ip link delete "$interface"
        fi
    done
}

# Other container tools may call their bridge cni0 too. A reset that cannot reach containerd leaves the ports of the
# Pods, which lead to network namespaces without a process.
has_port_in_use() {
    ports=$(attempt ip -o link show master "$1") || return 0
    for namespace in $(printf '%s\n' "$ports" | sed 's/.* link-netns \(cni-[-0-9a-f]*\).*/\1/; t; s/..*/other/'); do
        [ "$namespace" != other ] && pids=$(attempt ip netns pids "$namespace") && [ -z "$pids" ] || return 0
    done
    return 1
}
