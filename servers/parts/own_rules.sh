# Reads the rules that the owner has written for nftables or iptables.

# dropping_chains HOOK [BRIDGE]
# Print "FAMILY TABLE CHAIN rule|policy" for each chain that drops the rest, which is what no rule names. With a bridge,
# the rules that name only that bridge count too. For iptables, the family is the program, and the table is "-".
dropping_chains() {
    for program in iptables ip6tables; do
        echo "table $program -"
        $program --list-rules 2>/dev/null || true
    done | { cat && { nft list ruleset 2>/dev/null || true; }; } | sed -E '
        s/ (-m comment --)?comment ("[^"]*"|[^ ]*)//; s/counter packets [0-9]+ bytes [0-9]+|counter//
        s/(^|[[:space:]])log( (prefix "[^"]*"|level [a-z]+|flags [a-z]+))*( |$)/ /; s/["{};]//g; s/, /,/g
    ' | awk -v hook="$1" -v bridge="${2:-}" '
        function names_bridge(list, name, i) {
            for (i = split(list, name, ","); i && bridge != ""; i--)
                if (name[i] == bridge || (sub(/[*+]$/, "", name[i]) && index(bridge, name[i]) == 1)) return 1
            return 0
        }
        function verdict(table, chain, i, j, word, jumps, result) {
            for (i = 1; i <= count[table, chain]; i++) {
                split(rule[table, chain, i], word, " ")
                for (j = 1; word[j] ~ /^(-i|-o|[io]if(name)?)$/ && names_bridge(word[j + 1]); j += 2) continue
                jumps = word[j] ~ /^(-j|-g|jump|goto)$/
                result = tolower(word[j + jumps])
                if (result ~ /^(accept|drop|reject|return)$/) return result == "return" ? "" : result
                if (!jumps) continue
                result = verdict(table, word[j + 1])
                if (result != "" || word[j] ~ /g/) return result
            }
            return ""
        }
        function add_base(policy) { if (table !~ /^(bridge|netdev|arp) /) policies[table " " chain] = tolower(policy) }
        bridge != "" { sub(/-m physdev --physdev-is-bridged/, "") }
        $1 == "table" { table = $2 " " $3; next }
        $1 ~ /^(chain|set|map|flowtable|-A|-P)$/ { chain = $2 }
        $1 == "-P" && tolower(chain) == hook { add_base($3) }
        $1 == "type" && $4 == hook { add_base($NF) }
        $1 == "-A" { $1 = $2 = "" }
        { rule[table, chain, ++count[table, chain]] = $0 }
        END {
            for (base in policies) {
                split(base, part, " ")
                result = verdict(part[1] " " part[2], part[3])
                if (result != "" || policies[base] == "drop") drops[base] = result == "" ? "policy" : result
            }
            for (base in drops) {
                # nft lists the rules of iptables too.
                twin = base
                if (sub(/ filter /, "tables - ", twin) && twin in drops) continue
                if (drops[base] != "accept") print base, (drops[base] == "policy" ? "policy" : "rule")
            }
        }' | sort
}

# Rules of the owner's own making are never changed, and whether they admit the cluster is not guessed.
# The network plugin appends rules to iptables' chain FORWARD, and so overrides only that chain's policy.
warn_of_own_firewall() {
    harmless='^ip6|^inet firewalld |^iptables - FORWARD policy'
    if ufw_runs || firewalld_runs; then harmless="$harmless|^iptables "; fi
    { dropping_chains input && dropping_chains forward; } | grep -qvE "$harmless" || return 0
    echo "Warning: Its own rules in nftables or iptables drop what they do not name. Check that they admit the cluster" \
        "to SSH, 10250/tcp and $tunnel_port/udp, and that they forward the Pods' packets."
}
