# What the cluster's Calico leaves after a reset.
#
# An owner's Calico has the same names, so names prove nothing. But Calico writes its files anew at each start, and
# their times show whether that was during the lending. This also works after a night under an earlier guard.
#
# 10-calico.conflist stays, as Flannel's file does. So do the IP sets, which do nothing without rules.

# With these two, Calico would start the next night's Pods before its agent runs. MicroK8s has its own elsewhere.
CALICO_TOKEN=/etc/cni/net.d/calico-kubeconfig
CALICO_NODENAME=/var/lib/calico/nodename
CALICO_INTERFACES='vxlan(-v6)?[.]calico'
CALICO_PROTOCOL=80

clear_calico() {
    if calico_agent_runs; then
        ! calico_is_ours || note_leftover "Calico's files and network stay, because this server runs its own Calico"
        return
    fi
    if written_while_lent "$CALICO_TOKEN"; then remove_files "$CALICO_TOKEN"; fi
    calico_is_ours || return 0
    # The file has to go even if the rest fails, so a second try needs another proof.
    remember_until_boot calico-left yes
    remove_files "$CALICO_NODENAME"
    if remove_calico_network; then rm -f "$RUN_DIR/calico-left"; fi
}

# written_while_lent FILE: all three times are by this server's clock, so it need not be right.
written_while_lent() {
    end=$RUN_DIR/vacated
    [ -e "$end" ] || end=$STATE_DIR/vacated
    stat -c %.6Y "$STATE_DIR/lending" "$ROOT$1" "$end" 2>/dev/null |
        awk '{ at[NR] = $1 } END { exit !(NR == 3 && at[1] <= at[2] && at[2] <= at[3]) }'
}

calico_is_ours() {
    if [ -e "$ROOT$CALICO_NODENAME" ]; then
        written_while_lent "$CALICO_NODENAME" && has_calico_plugin
    else
        recall calico-left
    fi
}

# A Calico that only protects the host may start at night too, but has no plugin. k0s's reset leaves only the program.
has_calico_plugin() { [ -e "$ROOT/etc/cni/net.d/10-calico.conflist" ] || [ -e "$ROOT/opt/cni/bin/calico" ]; }

# The cluster's agent has ended with its Pod. One in a container's own network, as with kind, does not count.
calico_agent_runs() {
    printf '%s\n' "$ROOT"/proc/[0-9]*/status | xargs grep -alsxE 'Name:.calico(-node|-felix)?' |
        sed 's|status$|ns/net|' | xargs -r readlink | grep -qxF "$(readlink "$ROOT/proc/self/ns/net")"
}

# Only the chains keep strangers from sending packets into a tunnel, so they go last. IPIP's tunl0 cannot be deleted.
remove_calico_network() {
    remove_interfaces "$CALICO_INTERFACES"
    remove_calico_routes
    links=$(attempt ip -o link show up) || return 1
    if printf '%s\n' "$links" | grep -qE ": ($CALICO_INTERFACES|tunl0)[:@]"; then
        note_leftover "Calico's chains stay, because they shield a tunnel that is still open"
        return 1
    fi
    remove_chains_everywhere Calico 'cali-.+' k8s-pod-network cali: && [ -z "$(print_new_calico_routes)" ]
}

# Print the destinations of routes like those that outlast Calico's interface: a blackhole for each of the Node's
# ranges, and the direct ways to other nodes.
print_calico_routes() {
    for family in -4 -6; do
        timeout -s KILL "$NETWORK_COMMAND_LIMIT" ip "$family" route show proto "$CALICO_PROTOCOL" 2>/dev/null
    done | awk '$1 == "blackhole" { print $2 } / onlink/ { print $1 }' | grep '[.:]'
}

# Call this before the join. Anybody may use Calico's protocol number.
save_owners_routes() { remember owners-routes "$(print_calico_routes | awk '{ printf "%s ", $1 }')"; }

print_new_calico_routes() {
    recall owners-routes
    print_calico_routes | awk -v owners=" $fact " '!index(owners, " " $1 " ")'
}

remove_calico_routes() {
    for destination in $(print_new_calico_routes); do
        remove "Calico's route to $destination" ip route delete "$destination" proto "$CALICO_PROTOCOL"
    done
}
