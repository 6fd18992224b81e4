# Adds and removes the cluster's rules in ufw.

ufw_runs() { has ufw && ufw status | grep -qx 'Status: active'; }

ufw_rules() { ! has ufw || ufw show added | sed -n 's/^ufw //p'; }

admit_in_ufw() {
    add_ufw_rule "$1" "$(printf '%s\n' "$(ssh_port)" 10250 | sort -n | paste -s -d ,)" tcp
    add_ufw_rule "$1" "$tunnel_port" udp
    ! $planning || check_ufw_lets_out "$1"
}

# deciding_ufw_rule in|out NETWORK PORT PROTOCOL
# Print the action and the number of the first rule that fits all such packets, which is the one that decides.
deciding_ufw_rule() {
    ufw_rules | sed 's/ comment .*//' | awk -v direction="$1" -v network="$2" -v port="$3" -v protocol="$4" \
        -v interfaces="$(interfaces_to "$2")" "$AWK_NETWORKS"'
        $1 == "route" || ($2 == "out") != (direction == "out") { next }
        {
            split("", rule)
            for (i = 2; i <= NF; i++)
                if ($i ~ /^(on|from|to|port|proto|app)$/) { rule[$i] = $(i + 1); i++ }
                else if ($i ~ /^[0-9]/) { split($i, part, "/"); rule["port"] = part[1]; rule["proto"] = part[2] }
                else if ($i !~ /^(in|out|log|log-all)$/) rule["app"] = $i
            if (tolower(rule["app"]) ~ /ssh/) rule["port"] = 22; else if (rule["app"] != "") next
            peer = rule[direction == "in" ? "from" : "to"]
            own = rule[direction == "in" ? "to" : "from"]
        }
        rule["on"] != "" && !has_word(interfaces, rule["on"]) { next }
        rule["port"] != "" && !has_port(rule["port"], port + 0) { next }
        rule["proto"] != "" && rule["proto"] != protocol { next }
        own ~ /^(any)?$/ && (peer ~ /^(any)?$/ || covers(peer, network)) { print $1, NR; exit }'
}

# A node connects to the API server, whose port is not known here, and sends packets into the tunnel.
check_ufw_lets_out() {
    ufw status verbose | grep -qE '^Default: .*(deny|reject) \(outgoing\)' || return 0
    deciding_ufw_rule out "$1" "$tunnel_port" udp | grep -q '^allow' ||
        refuse_or_warn "ufw blocks its connections to the cluster's network $1." \
            "If the owner agrees, run 'ufw allow out to $1'."
}

# check_ufw_reaches_rule NETWORK PORTS PROTOCOL RULE
# ufw lists and numbers the rules for IPv6 apart, so their order cannot be seen.
check_ufw_reaches_rule() {
    case $1 in *:*) return ;; esac
    number=$(for port in $(echo "$2" | tr , ' '); do deciding_ufw_rule in "$1" "$port" "$3"; done |
        awk '$1 == "deny" || $1 == "reject" { print $2 }' | sort -n | head -n 1)
    [ -n "$number" ] || return 0
    remedy="ufw insert $number allow $4"
    ! ufw_rules | grep -qxF -- "allow $4" || remedy="ufw delete allow $4 && $remedy"
    refuse_or_warn "The owner's rule 'ufw $(ufw_rules | sed -n "${number}s/ comment .*//; ${number}p")' blocks the cluster." \
        "If the owner agrees, run '$remedy'."
}

# add_ufw_rule NETWORK PORTS PROTOCOL
add_ufw_rule() {
    rule="from $1 to any port $2 proto $3"
    note_as_wanted ufw "$rule"
    # ufw would replace a rule that differs only in its action, its logging or its comment.
    similar=$(ufw_rules | grep -v '^route ' | grep -F -- " $rule" | head -n 1)
    case $similar in
    "" | allow* | limit*) ! $planning || check_ufw_reaches_rule "$@" "$rule" ;;
    *) refuse "The owner's ufw blocks connections $rule." "Settle that with the owner." ;;
    esac
    [ -z "$similar" ] && will "add the rule: ufw allow $rule" || return 0
    add_to_record ufw "$rule"
    # shellcheck disable=SC2086
    quietly ufw allow $rule
}

remove_ufw_rule() {
    ufw_rules | grep -qxF -- "allow $1" || return 0
    if echo "$1" | grep -q ' proto tcp$' && ufw_runs && ! owners_ufw_admits_ssh; then
        stays "the rule 'ufw allow $1', because no other admits SSH."
    elif will "remove the rule: ufw allow $1"; then
        # shellcheck disable=SC2086
        quietly ufw delete allow $1
    fi
}

owners_ufw_admits_ssh() {
    ! ufw status verbose | grep -q '^Default: allow (incoming)' || return 0
    sed -n 's/^ufw /allow /p' "$record/changes" >"$SCRATCH/own-rules"
    ufw_rules | grep -vxFf "$SCRATCH/own-rules" | sed 's/ comment .*//' | grep -E '^(allow|limit) ' |
        grep -qiE "ssh|[ ,]$(ssh_port)([ ,/]|\$)|^allow (in on|from) [^ ]+\$"
}
