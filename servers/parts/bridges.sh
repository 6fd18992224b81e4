# Protects the owner's virtual machines on a bridge.

# With br_netfilter, packets within a bridge pass the firewall's forward chains.
check_bridges() {
    ! grep -qsx 0 "$BRIDGE_FILTER" || return 0
    for folder in "$ROOT"/sys/class/net/*/brif; do
        bridge=$(basename "${folder%/brif}")
        # A bridge that has only containers comes with rules of its own.
        [ -n "$(find "$folder" -mindepth 1 ! -name 'veth*' 2>/dev/null)" ] || continue
        dropping_chains forward "$bridge" | while read -r family table chain _; do
            rule=$(rule_for_bridge "$bridge" "$family" "$table" "$chain")
            if [ -e "$BRIDGE_FILTER" ]; then
                warn "The firewall filters the bridge $bridge already, and may cut off its virtual machines." \
                    "If it does, run '$rule' now, and keep that rule for each boot."
            else
                refuse "Virtual machines on the bridge $bridge would be cut off." \
                    "Run '$rule' now, and keep that rule for each boot."
            fi
        done
    done
}

# rule_for_bridge BRIDGE FAMILY TABLE CHAIN
rule_for_bridge() {
    if [ "$3" = firewalld ]; then
        zone=$(firewall-cmd --get-zone-of-interface="$1" 2>/dev/null) || zone=$(firewall-cmd --get-default-zone)
        for change in "--change-interface=$1" --add-forward; do
            printf 'firewall-cmd %s\n' "--zone=$zone $change" "--permanent --zone=$zone $change"
        done | paste -s -d ';'
    elif [ "$3" = - ]; then
        echo "$2 -I FORWARD -i $1 -o $1 -j ACCEPT"
    else
        echo "nft insert rule $2 $3 $4 iifname $1 oifname $1 accept"
    fi
}
