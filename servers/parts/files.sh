# Writes the files of the folder `files`, and restores the files and folders that were there.

# Packages and joins make these.
CLUSTER_FOLDERS='/etc/cni /etc/cni/net.d /etc/kubernetes /var/lib/kubelet /opt/cni'

# text_of PATH: what the server is to have there.
text_of() { template_of "$1" | sed "s/@OWNER@/$owner/; s/@NETWORKS@/$(recorded network | paste -s -d ' ')/"; }

copy_of() { echo "$record/before/$(echo "$1" | tr / _)"; }

record_cluster_folders() {
    for folder in $CLUSTER_FOLDERS; do
        [ -e "$ROOT$folder" ] || add_to_record folder "$folder"
    done
}

# To sudo, #include and a user id such as #1000 are no comments.
without_comments() { awk '/^#(include|[0-9])/ || !/^[ \t]*(#|$)/'; }

# A site's configuration management may keep the same text under a comment of its own.
has_own_text() { [ -f "$ROOT$1" ] && [ "$(text_of "$1" | without_comments)" = "$(without_comments <"$ROOT$1")" ]; }

put_file() {
    note_as_wanted file "$1"
    ! has_own_text "$1" || return 0
    if [ -e "$ROOT$1" ] && ! is_as_written "$1"; then
        refuse "$1 has somebody else's content, which would be lost." "Move it away."
    else
        write_file "$1"
    fi
}

write_file() {
    mode=644
    case $1 in /etc/sudoers.d/*)
        mode=440
        sudo_accepts "$1" ||
            refuse "sudo does not accept the line '$(text_of "$1")'." "Check the login, and run 'visudo -c'."
        ;;
    esac
    make_follow_up_pending "$1"
    will "write $1" || return 0
    [ -d "$ROOT${1%/*}" ] || add_to_record folder "${1%/*}"
    if ! is_recorded file "$1"; then
        [ ! -e "$ROOT$1" ] || cp -p "$ROOT$1" "$(copy_of "$1")"
        add_to_record file "$1"
    fi
    mkdir -p "$ROOT${1%/*}"
    # sudo and systemd ignore a file with this ending.
    text_of "$1" >"$ROOT$1.new~"
    chmod "$mode" "$ROOT$1.new~"
    add_to_record wrote "$1" "$(checksum "$1.new~")"
    mv -f "$ROOT$1.new~" "$ROOT$1"
}

# If sudo is not installed yet, the second pass checks the text.
sudo_accepts() {
    has visudo || return 0
    text_of "$1" >"$SCRATCH/sudoers"
    visudo -c -f "$SCRATCH/sudoers" >/dev/null 2>&1
}

make_follow_up_pending() {
    case $1 in
    "$CONTAINERD_CONFIG") make_pending restart ;;
    "$KUBELET_DROP_IN") make_pending reload && make_pending kubelet ;;
    "$NO_ROUTING") make_pending lending-no-routing ;;
    /etc/systemd/system/lending-*) make_pending reload && make_pending "$(basename "$1" .service)" ;;
    /etc/systemd/*) make_pending reload ;;
    esac
}

restore_file() {
    before=$(copy_of "$1")
    $planning || rm -f "$ROOT$1.new~"
    if is_as_written "$1"; then
        [ "$1" != "$CONTAINERD_CONFIG" ] || check_containerd_restart
        if [ -e "$before" ]; then change=restore; else change=remove; fi
        make_follow_up_pending "$1"
        will "$change $1" || return 0
        if [ -e "$before" ]; then
            cp -p "$before" "$ROOT$1.new~"
            mv -f "$ROOT$1.new~" "$ROOT$1"
        else
            rm -f "$ROOT$1"
        fi
    elif [ -e "$ROOT$1" ] && [ ! -e "$before" ]; then
        stays "$1, because somebody has changed it."
    elif [ -e "$ROOT$1" ] && ! cmp -s "$before" "$ROOT$1"; then
        stays "$1, because somebody has changed it. The earlier file is $1.before-lending."
        $planning || cp -p "$before" "$ROOT$1.before-lending"
    fi
}

# A kubelet mounts its folder onto itself where / is not shared, and an owner may have given that folder a disk.
remove_empty_folder() {
    ! $planning && [ -d "$ROOT$1" ] || return 0
    if mountpoint -q "$ROOT$1" 2>/dev/null || ! find "$ROOT$1" -xdev -depth -type d -empty -delete 2>/dev/null; then
        stays "the folder $1, because something is mounted there."
    fi
}
