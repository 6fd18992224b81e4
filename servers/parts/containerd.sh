# Makes containerd serve the kubelet.

# Print the last of containerd's files that has a line with a pattern.
last_containerd_file() {
    containerd_files | while read -r file; do ! grep -qsE "^[[:space:]]*$1" "$ROOT$file" || echo "$file"; done | tail -n 1
}

# refuse_containerd_setting SECTION KEY VALUE
refuse_containerd_setting() {
    case $2 in
    disabled_plugins)
        refuse "$(last_containerd_file 'disabled_plugins.*cri') turns off containerd's CRI plugin." \
            "Take it out of disabled_plugins."
        return
        ;;
    bin_dir) wrong_line="bin_dirs? *=.*/" right="bin_dir = '/opt/cni/bin'" ;;
    runtime_type) wrong_line="runtime_type *= *..\$" right="runtime_type = 'io.containerd.runc.v2'" ;;
    SystemdCgroup) wrong_line='SystemdCgroup *= *false' right='SystemdCgroup = true' ;;
    esac
    file=$(last_containerd_file "$wrong_line")
    # containerd 1 takes all settings of a plugin from the last file that has any.
    file=${file:-$(last_containerd_file '\[plugins.*[."]cri')}
    file=${file:-$CONTAINERD_CONFIG}
    [ "$2" != bin_dir ] || ! grep -qs '^[[:space:]]*bin_dirs' "$ROOT$file" || right="bin_dirs = ['/opt/cni/bin']"
    plugin=io.containerd.grpc.v1.cri
    ! grep -qsE '^version *= *[3-9]' "$ROOT$file" || plugin=io.containerd.cri.v1.runtime
    refuse "containerd's $2 is ${3:-not set}." "In $file, give the section [plugins.'$plugin'.$1] the line: $right"
}

refuse_to_replace_containerd_config() {
    refuse "The owner's settings of containerd would be lost if $(containerd_files | paste -s -d ' ') were replaced: $1." \
        "Make the following changes. If the file has that line or section already, edit it, because containerd does not start with a second one. Then check the file and restart containerd, which leaves containers running: containerd config dump >/dev/null && systemctl restart containerd"
    grep -qs '^version *= *[2-9]' "$ROOT$CONTAINERD_CONFIG" ||
        refuse "$CONTAINERD_CONFIG has the format of version 1." "Begin it with the line: version = 2"
    while read -r section setting value; do
        refuse_containerd_setting "$section" "$setting" "$value"
    done <"$SCRATCH/wrong"
}

# containerd makes its socket when it starts.
check_containerd_has_read_its_files() {
    for file in $(containerd_files); do
        [ -z "$(find -L "$ROOT$file" -newer "$ROOT/run/containerd/containerd.sock" 2>/dev/null)" ] ||
            refuse_or_warn "$file has changed since containerd started." "Run 'systemctl restart containerd'."
    done
}

check_containerd_restart() {
    for unit in $(systemctl show --value --property=RequiredBy,BoundBy,ConsistsOf containerd); do
        ! is_active "$unit" ||
            refuse "A restart of containerd would restart $unit." "Stop that unit at a time that suits the owner."
    done
}

configure_containerd() {
    ! has_own_text "$CONTAINERD_CONFIG" || return 0
    if ! dump_containerd_settings >"$SCRATCH/settings"; then
        refuse "containerd cannot read its settings." "Repair what 'containerd config dump' reports."
        return
    fi
    wrong_containerd_settings >"$SCRATCH/wrong"
    lost=$(owners_containerd_settings | paste -s -d ' ')
    if [ ! -s "$SCRATCH/wrong" ]; then
        check_containerd_has_read_its_files
    elif [ -n "$lost" ] || [ -L "$ROOT$CONTAINERD_CONFIG" ]; then
        refuse_to_replace_containerd_config "${lost:-it is a link}"
    else
        ! $planning || check_containerd_restart
        write_file "$CONTAINERD_CONFIG"
    fi
}

check_containerd_is_a_service() {
    has containerd || return 0
    case $(unit_state containerd) in
    masked) refuse "The service containerd is masked." "If the owner agrees, run 'systemctl unmask containerd'." ;;
    "" | not-found)
        refuse "$(command -v containerd) has no service containerd, as with Docker's static programs." \
            "If the owner agrees, install Docker and containerd from packages."
        ;;
    esac
}

start_containerd() {
    if [ "$(unit_state containerd)" = disabled ] && will "start containerd at each boot"; then
        add_to_record enable containerd
        quietly systemctl enable containerd
    fi
    if { is_pending restart || ! is_active containerd; } && will "restart containerd"; then
        quietly systemctl restart containerd
        rm -f "$record/pending/restart"
    fi
    $planning || ctr plugins list | grep -q ' cri .* ok' ||
        fail "containerd's CRI plugin does not work. Restart containerd, and read 'journalctl -u containerd'."
}
