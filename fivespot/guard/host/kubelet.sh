# What the running kubelet shows. The server's own settings, such as /etc/default/kubelet, can override those of the
# spec, so only this tells where the kubelet really keeps its files.

# Set $arguments to the kubelet's command line, one argument a line, or fail if it does not run.
read_kubelet_arguments() {
    list_processes && is_listed kubelet || return
    pid=$(printf '%s\n' "$processes" | awk '$1 == "kubelet" { print $2; exit }')
    arguments=$(timeout -s KILL 1 cat "$ROOT/proc/$pid/cmdline" | tr '\0' '\n') && [ -n "$arguments" ]
}

# print_flag NAME: print its values, one a line.
print_flag() {
    printf '%s\n' "$arguments" | awk -v flag="--$1" 'previous == flag || sub("^" flag "=", ""); { previous = $0 }'
}

print_kubelet_configuration() {
    config=$(print_flag config)
    folder=$(print_flag config-dir)
    [ -z "$config" ] || cat "$ROOT$config" || return
    [ -z "$folder" ] || find "$ROOT$folder" -name '*.conf' | sort | with_each_line awk 1
}

record_kubelet_folders() {
    ! recall folders && read_kubelet_arguments || return 0
    folders=$(
        print_flag root-dir | print_as_setting root-dir
        print_flag cert-dir | print_as_setting cert-dir
        print_kubelet_configuration | sed -n 's/^podLogsDir: *//p' | tr -d "\"'\r" | print_as_setting logs-dir
    )
    if [ -n "$folders" ]; then
        known=$(print_all_entries)
        use_folders "$folders"
        print_all_entries | grep -vxF "$known" | record_older_as_owners
    fi
    remember folders "$folders"
}

# print_as_setting NAME: read the values of a flag, of which the last one counts.
print_as_setting() { sed -n "s|%|%045|g; s| |%040|g; s|^/|$1=/|p" | tr '\n' ' '; }
