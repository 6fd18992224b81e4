# The user lending, as whom the cluster logs in.

check_user_is_ours() {
    ! was_prepared || return 0
    found=
    ! getent passwd lending >/dev/null || found="$found, the user lending"
    ! getent group lending >/dev/null || found="$found, the group lending"
    [ ! -e "$ROOT$OWN_HOME" ] || found="$found, the folder $OWN_HOME"
    [ -z "$found" ] || refuse "Somebody else has ${found#, }." "Rename or remove each of these."
}

# /home may be read-only, or shared by all servers. Under SELinux, sshd may read keys in a folder of /var/lib.
OWN_HOME=/var/lib/lending

home_of_lending() {
    listed=$(getent passwd lending | cut -d : -f 6)
    if [ -n "$listed" ] && can_use_home "$listed"; then echo "$listed"; else echo $OWN_HOME; fi
}

is_home_of_lending() { getent passwd lending | grep -qF ":$1:"; }

# Another server may have removed a shared home, or given it to its own user lending.
can_use_home() {
    [ -d "$ROOT$1" ] || return 1
    [ ! -e "$ROOT$1/.ssh/authorized_keys" ] || runuser --user lending -- test -r "$ROOT$1/.ssh/authorized_keys"
}

allow_sudo() {
    put_file /etc/sudoers.d/lending
    # k0smotron has no terminal. sudo-rs never demands one, and would complain of this setting at each call.
    if grep -rqsE '^[[:space:]]*Defaults.*[[:space:],]requiretty' "$ROOT"/etc/sudoers*; then
        ! sudo_accepts /etc/sudoers.d/lending-without-terminal || put_file /etc/sudoers.d/lending-without-terminal
    fi
}

add_user() {
    allow_sudo
    home=$(home_of_lending)
    if ! getent passwd lending >/dev/null; then
        if will "add the user lending"; then
            add_to_record user lending
            add_to_record home $OWN_HOME
            # Without PAM, sshd takes the default "!" for a locked account.
            quietly useradd --system --password '*' --no-create-home --home-dir $OWN_HOME --shell /bin/bash lending
        fi
    elif ! is_home_of_lending "$home" && will "give lending the home $OWN_HOME, because it cannot use its own"; then
        add_to_record home $OWN_HOME
        quietly usermod --home $OWN_HOME lending
    fi
    authorize_key "$ROOT$home"
    $planning || runuser --user lending -- sudo -n true ||
        fail "the user lending cannot use sudo. /etc/sudoers may not include /etc/sudoers.d, or a later rule may win." \
            "If the owner agrees, use visudo to end /etc/sudoers with the line '$(text_of /etc/sudoers.d/lending)'."
}

remove_user() {
    will "remove the user lending" || return 0
    ! getent passwd lending >/dev/null || quietly userdel lending
    home=$(recorded home | tail -n 1)
    if [ "$home" != $OWN_HOME ] && [ -n "$home" ] && [ -e "$ROOT$home" ] && may_be_shared "$home"; then
        stays "$home, because other computers may share it. Remove it when none of them is lent any more."
    else
        # A damaged line must not remove another folder.
        case $home in */lending) rm -rf --one-file-system "$ROOT$home" ;; esac
    fi
}

# A folder is this computer's alone if it is on the system's own disk, and the computer exports nothing.
may_be_shared() {
    [ -L "$ROOT${1%/*}" ] || [ "$(stat -L -c %d "$ROOT$1")" != "$(stat -c %d "$ROOT/etc")" ] ||
        grep -qs '^[[:space:]]*"\?/' "$ROOT/etc/exports" "$ROOT"/etc/exports.d/* "$ROOT/var/lib/nfs/etab"
}
