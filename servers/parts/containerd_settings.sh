# Reads containerd's settings, and tells the owner's and the wrong ones from the rest.

CONTAINERD_CONFIG=/etc/containerd/config.toml

# Print each setting of a TOML text as "[SECTION] KEY=VALUE", without blanks and quotes, and each section that is empty.
settings_in() {
    tr -d "\"' \t\r" | awk '
        /^(#|$)/ { next }
        /^\[/ { if (empty) print section; section = $0; empty = 1; next }
        { print section, $0; empty = 0 }
        END { if (empty) print section }'
}

# Print the settings that are in effect. The line "imports" of a dump does not say what has been imported.
dump_containerd_settings() {
    # containerd 1 runs without a file, but then makes no dump.
    if [ ! -e "$ROOT$CONTAINERD_CONFIG" ]; then
        containerd config default 2>/dev/null | settings_in
        return
    fi
    if has containerd; then
        containerd config dump >"$SCRATCH/dump" 2>/dev/null || return 1
    else
        cp "$ROOT$CONTAINERD_CONFIG" "$SCRATCH/dump"
    fi
    settings_in <"$SCRATCH/dump" | sed '/^[^ ]* imports=/d'
    imports_line | settings_in
}

# Print the setting "imports" of containerd's file on one line.
imports_line() {
    awk '/^[ \t]*imports[ \t]*=/ { on = 1 } on { printf "%s", $0 } on && /]/ { exit }' "$ROOT$CONTAINERD_CONFIG"
}

# Print containerd's file, and then those that it imports and that override it.
containerd_files() {
    echo "$CONTAINERD_CONFIG"
    [ -e "$ROOT$CONTAINERD_CONFIG" ] || return 0
    existing "$(imports_line | tr -d "\"' \t\r" | sed 's/.*\[//; s/].*//' | tr , '\n' | sed 's,^[^/],/etc/containerd/&,')"
}

# Those of Docker's package, those of Debian's, ours, and settings and sections that are empty.
REPLACEABLE_SETTINGS='disabled_plugins=[[][a-z0-9.]*cri]
bin_dirs?=[[]?/usr/lib/cni]?|conf_dir=/etc/cni/net.d|path=/var/lib/containerd/opt
version=.*|bin_dirs?=[[]?/opt/cni/bin]?|default_runtime_name=runc|runtime_type=io.containerd.runc.v2
SystemdCgroup=.*|options=[{]SystemdCgroup=true[}]
[^=]*=([[]])?|[[].*'

# Print the names of the settings that are neither defaults nor replaceable. A value can be a registry's password.
owners_containerd_settings() {
    containerd config default 2>/dev/null | settings_in >"$SCRATCH/defaults"
    known=$(echo "$REPLACEABLE_SETTINGS" | paste -s -d '|')
    grep -vxFf "$SCRATCH/defaults" "$SCRATCH/settings" | awk -v known="^($known)\$" '
        /\.runtimes\./ && !/\.runtimes\.runc[].]/ {
            sub(/.*\.runtimes\./, "runtimes.")
            sub(/(\.options)?].*/, "")
            print
            next
        }
        $NF !~ known {
            key = $NF
            sub(/=.*/, "", key)
            print key ~ /^[A-Za-z0-9_]+$/ ? key : "others"
        }' | sort -u
}

# Print a line "SECTION KEY VALUE" for each setting with which the kubelet would run no Pod.
wrong_containerd_settings() {
    awk '
        { key = value = $NF; sub(/=.*/, "", key); sub(/^[^=]*=/, "", value) }
        key == "disabled_plugins" && value ~ /cri/ { print "-", key, value }
        key == "default_runtime_name" { runtime = value }
        key ~ /^bin_dirs?$/ && $1 ~ /cni]$/ { folders = folders value }
        key == "runtime_type" || key == "SystemdCgroup" { sub(/.*\.runtimes\./, "", $1); found[$1 key] = value }
        END {
            if (runtime == "") runtime = "runc"
            if (!index(folders, "/opt/cni/bin")) print "cni bin_dir", folders
            # A section that has only the options leaves the runtime without its type.
            if (found[runtime "]runtime_type"] == "") print "containerd.runtimes." runtime, "runtime_type"
            driver = found[runtime ".options]SystemdCgroup"]
            if (driver != "true") print "containerd.runtimes." runtime ".options", "SystemdCgroup", driver
        }' "$SCRATCH/settings"
}
