# The memory and the process ids that are reserved for the owner. Without that, a job can take all of them. The kernel
# then kills the owner's programs, or starts none.
#
# Only the running kubelet shows what the cluster's kubelet-config or a k0s profile reserves, so this follows the join.
# No Job runs yet: the Node keeps Cluster API's taint until the provider has run all commands.

# Seconds for a kubelet to start.
KUBELET_WAIT=90

reserve_for_owner() {
    if ! missing=$(print_missing_reservation) || { [ -n "$missing" ] && ! add_to_system_reserved "$missing"; }; then
        log "nothing is added for the owner, because the kubelet's settings cannot be read; set system-reserved"
        return 0
    elif [ -z "$missing" ]; then
        log "nothing is added for the owner, because the kubelet has reservations of its own"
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

# Set $arguments, once the kubelet serves.
await_kubelet() {
    read_uptime
    give_up_at=$((uptime + KUBELET_WAIT))
    until kubelet_port_is_taken && read_kubelet_arguments; do
        read_uptime
        ! recall ended && [ "$uptime" -lt "$give_up_at" ] || return 1
        sleep 1
    done
}

# print_list NAME: print a flag's values, with commas between them. The kubelet merges the maps of a repeated flag.
print_list() { print_flag "$1" | tr '\n' , | sed 's/,$//'; }

# Print what --system-reserved lacks. That flag replaces all of systemReserved, so the entries of the files are repeated.
print_missing_reservation() {
    { print_kubelet_configuration || echo "systemReserved: {unread}"; } | awk \
        -v system_flag="$(print_list system-reserved)" -v kube_flag="$(print_list kube-reserved)" \
        -v has_numa="$(print_list reserved-memory)" -v enforced="$(print_list enforce-node-allocatable)" '
        # Return the last entry NAME=VALUE of a list, or nothing.
        function entry(list, name) {
            list = "," list
            if (!sub(".*," name "=", "", list)) return ""
            sub(/,.*/, "", list)
            return name "=" list
        }
        function add(pair) { missing = missing "," pair }
        function reserve(name, amount) {
            if (entry(in_force, name)) return
            if (entry(in_file, name)) add(entry(in_file, name))
            else if (!entry(kube_flag != "" ? kube_flag : entries["kubeReserved:"], name)) add(name "=" amount)
        }
        function at_most_half(wanted, all) { return int(wanted < all / 2 ? wanted : all / 2) }

        # The kubelet takes the lower limit for the capacity.
        FILENAME ~ /(pid_max|threads-max)$/ && (!all_pids || $1 < all_pids) { all_pids = $1 }
        $1 == "MemTotal:" { total = $2 }
        $1 == "MemAvailable:" { available = $2 }
        { sub(/\r$/, ""); sub(/(^| )#.*/, "") }
        /^[^ ]/ { section = $1 }
        /:/ { key = $1 }
        key ~ /enforceNodeAllocatable/ { enforced = enforced "," $0 }
        /reservedMemory/ { has_numa = 1 }
        # A map in one line is not read, so its entries could not be repeated.
        /(system|kube)Reserved"?: *[{] *($|[^ }])/ { unread = 1 }
        /^ +["a-z]/ { gsub(/[":\047]/, ""); entries[section] = entries[section] $1 "=" $2 "," }
        END {
            # The kubelet would make our amounts a limit for the services of the owner.
            if (enforced ~ /system-reserved([^-]|$)/) exit
            if (unread) exit 1
            in_file = entries["systemReserved:"]
            in_force = system_flag != "" ? system_flag : in_file
            # The amounts for NUMA nodes have to add up to the others.
            if (!has_numa) reserve("memory", int(at_most_half(total - available + 1024 * 1024, total) / 1024) "Mi")
            reserve("pid", at_most_half(4096, all_pids))
            if (missing != "") print (system_flag == "" ? in_file : "") substr(missing, 2)
        }' - "$ROOT/proc/meminfo" "$ROOT/proc/sys/kernel/pid_max" "$ROOT/proc/sys/kernel/threads-max"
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
