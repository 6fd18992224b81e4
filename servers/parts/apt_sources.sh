# Gives apt the package lists of Kubernetes and of the owner, without changing the server's sources.

# Print the last errors in a file with apt's output, on one line.
apt_says() {
    grep -E '^(E|W): |Depends:|Conflicts:|Breaks:' "$1" | grep -v unsandboxed | tail -n 4 | tr -d '"' | tr -s '\n ' ' '
}

# Succeed if the key at a URL verifies Kubernetes' repository.
verify_with_key() {
    rm -f "$DOWNLOADS/key.asc"
    {
        "$ROOT/usr/lib/apt/apt-helper" download-file "$1" "$DOWNLOADS/key.asc" &&
            apt_get_with_kubernetes -o APT::Update::Error-Mode=any update
    } >"$SCRATCH/verification" 2>&1 </dev/null
}

# The repository of a version that has ended keeps the expired key, and those of later versions have the renewed one.
verify_with_renewed_key() {
    case $repository/ in *"/v$minor/"*) ;; *) return 1 ;; esac
    for step in 1 2 3 4 5 6 7 8 9; do
        later=$(echo "$repository/" | sed "s,/v$minor/,/v1.$((${minor#1.} + step))/,")
        ! verify_with_key "${later}Release.key" || return 0
    done
    return 1
}

# Make Kubernetes' repository the only source. If it cannot be used, fail, and set $source_fault and $source_remedy.
add_kubernetes_source() {
    echo "deb [signed-by=$DOWNLOADS/key.asc] $repository/ /" >"$SCRATCH/sources/fivespot-prepare.list"
    key_url=${repository_key:-$repository/Release.key}
    ! verify_with_key "$key_url" || return 0
    errors=$(apt_says "$SCRATCH/verification")
    if grep -qE 'EXPKEYSIG|Expired on' "$SCRATCH/verification"; then
        ! verify_with_renewed_key || return 0
        source_fault="The key $key_url has expired. apt says: $errors"
        source_remedy="Name the URL of the renewed key under 'repository_key' in preparation.yaml, or with --repository-key."
    elif grep -qE 'GPG error|signature verification|is not signed' "$SCRATCH/verification"; then
        source_fault="apt rejects the signature of $repository. It says: $errors"
        source_remedy="Name a mirror that has another signature and its key under 'repository' in preparation.yaml, or"
        source_remedy="$source_remedy with --repository. Or install kubeadm, kubelet and kubernetes-cni $minor yourself."
    else
        source_fault="apt cannot read $repository and $key_url. It says: $errors"
        source_remedy="Check the version, and that the server reaches both."
    fi
    rm "$SCRATCH/sources/fivespot-prepare.list"
    return 1
}

# add_owners_sources URL: all but the entries for that repository. apt refuses one repository with two keys.
add_owners_sources() {
    parts=$ROOT/etc/apt/sources.list.d
    for file in "$ROOT/etc/apt/sources.list" "$parts"/*.list "$parts"/*.sources; do
        [ -f "$file" ] || continue
        # An entry is a paragraph in the new format, and a line in the old.
        case $file in *.sources) separator='' ;; *) separator='\n' ;; esac
        tr -d '\r' <"$file" | awk -v RS="$separator" -v ORS='\n\n' -v url="$1" '
            { for (i = 1; i <= NF; i++) if ($i == url || $i == url "/") next; print }
        ' >"$SCRATCH/sources/$(echo "${file#"$ROOT/etc/apt/"}" | tr / _)"
    done
    find "$ROOT/var/lib/apt/lists" -maxdepth 1 ! -type d ! -name lock \
        -exec cp -npP -t "$DOWNLOADS/lists" {} + 2>/dev/null || true
}

fetch_package_lists() {
    mkdir -p "$SCRATCH/sources" "$DOWNLOADS/lists/partial" "$DOWNLOADS/cache/archives/partial"
    source_fault=
    # If the repository's own key does not help, the owner may have an entry with one that does.
    if echo "$wanted" | grep -q kube && add_kubernetes_source; then
        add_owners_sources "$repository"
    else
        add_owners_sources none
    fi
    # Many workstations list a repository that is gone. The simulation tells whether that matters.
    apt_get_with_kubernetes update >/dev/null 2>&1 </dev/null || true
}
