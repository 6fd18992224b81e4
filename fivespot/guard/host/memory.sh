# The memory that is reserved for the owner. Without it, a job can take all, and the kernel kills the owner's programs.
#
# Only the running kubelet shows what the cluster's kubelet-config or a k0s profile reserves, so this follows the join.
# No Job runs yet: the Node keeps Cluster API's taint until the provider has run all commands.

# Seconds for a kubelet to start.
KUBELET_WAIT=90

reserve_memory() {
    load_lending && await_kubelet || return 0
    missing=$(print_missing_reservation) && [ -n "$missing" ] || return 0
    if ! add_to_system_reserved "$missing"; then
        log "no memory is reserved for the owner, because $FLAGS_FILE has an unknown form; set system-reserved"
        return 0
    fi
    log "reserving $missing for the system and the owner"
    if has_systemd; then
        systemctl daemon-reload && systemctl restart "$UNIT"
    else
        ask_init restart
    fi
    await_kubelet || :
}

# Set $arguments to the kubelet's command line, once it serves.
await_kubelet() {
    read_uptime
    give_up_at=$((uptime + KUBELET_WAIT))
    until kubelet_port_is_taken && list_processes && is_listed kubelet; do
        read_uptime
        ! recall ended && [ "$uptime" -lt "$give_up_at" ] || return 1
        sleep 1
    done
    pid=$(printf '%s\n' "$processes" | awk '$1 == "kubelet" { print $2; exit }')
    arguments=$(tr '\0' ' ' <"$ROOT/proc/$pid/cmdline")
}

# print_flag NAME: print its values, with commas between them. The kubelet merges the maps of a repeated flag.
print_flag() {
    printf '%s\n' "$arguments" | grep -oE -- "--$1[= ][^ ]*" | sed "s/^--$1.//" | tr '\n' , | sed 's/,$//'
}

# Print what --system-reserved lacks. That flag replaces all of systemReserved, so the entries of the files are repeated.
print_missing_reservation() {
    config=$(print_flag config)
    folder=$(print_flag config-dir)
    {
        [ -z "$config" ] || cat "$ROOT$config" || echo "reservedMemory: unread"
        [ -z "$folder" ] || find "$ROOT$folder" -name '*.conf' -exec awk 1 {} +
    } | awk -v system_flag="$(print_flag system-reserved)" -v kube_flag="$(print_flag kube-reserved)" \
        -v numa_flag="$(print_flag reserved-memory)" '
        function has(list, name) { return index("," list, "," name "=") }
        $1 == "MemTotal:" { total = $2 }
        $1 == "MemAvailable:" { available = $2 }
        /^[^ #]/ { section = $1 }
        # The amounts for NUMA nodes have to add up to the others. A map in one line is not read, and may have memory.
        /reservedMemory|(system|kube)Reserved"?: *[{] *($|[^ }])/ { keep = 1 }
        /^ +["a-z]/ { gsub(/[":\047]/, ""); entries[section] = entries[section] $1 "=" $2 "," }
        END {
            in_file = entries["systemReserved:"]
            if (keep || numa_flag != "" || has(system_flag != "" ? system_flag : in_file, "memory")) exit
            if (!has(in_file, "memory")) {
                if (has(kube_flag != "" ? kube_flag : entries["kubeReserved:"], "memory")) exit
                wanted = total - available + 1024 * 1024
                in_file = in_file "memory=" int((wanted < total / 2 ? wanted : total / 2) / 1024) "Mi"
            }
            count = split(in_file, pairs, ",")
            for (i = 1; i <= count; i++) {
                if (split(pairs[i], pair, "=") == 2 && !has(system_flag, pair[1])) missing = missing "," pairs[i]
            }
            print substr(missing, 2)
        }' - "$ROOT/proc/meminfo"
}

# k0s passes on only the last of two such flags, so one that exists is extended.
add_to_system_reserved() {
    flag=--system-reserved=$1
    # In a unit, k0s writes a space within an argument as \x20.
    space=" "
    [ "$FLAGS_FILE" != "$UNIT_DIR/$UNIT" ] || space='\\x20'
    sed -i -e "s|--system-reserved=|$flag,|; t" -e "s|^KUBELET_KUBEADM_ARGS=\"|&$flag |; t" \
        -e "s|--kubelet-extra-args=|&$flag$space|; t" \
        -e "/^ExecStart=/s|\$| --kubelet-extra-args=$flag|" "$FLAGS_FILE" && grep -qF -- "$flag" "$FLAGS_FILE"
}
