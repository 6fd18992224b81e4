# Checks of sshd. They refuse only what is certain, and the playbook's login finds the rest.

sshd_setting() { sed -n "s/^$1 //p" "$SCRATCH/sshd"; }

# sshd_list_has KEYWORD NAME...
# An entry for some addresses may admit the cluster, and need not deny it.
sshd_list_has() {
    keyword=$1
    shift
    sshd_setting "$keyword" | tr ' ' '\n' | while read -r pattern; do
        [ "$keyword" != allowusers ] || pattern=${pattern%%@*}
        for candidate; do
            # shellcheck disable=SC2254
            case $candidate in $pattern) echo "$candidate" ;; esac
        done
    done | grep -q .
}

sshd_reads_the_key() {
    sshd_setting authorizedkeyscommand | grep -qvx none && return
    home=$(home_of_lending)
    for file in $(sshd_setting authorizedkeysfile | sed "s,%h,$home,g; s,~/,$home/,g; s,%u,lending,g"); do
        case $file in /*) ;; *) file=$home/$file ;; esac
        if [ "$file" = "$home/.ssh/authorized_keys" ] || grep -qsF -- "$key" "$ROOT$file"; then return 0; fi
    done
    return 1
}

# needs_in_sshd KEYWORD VALUE
needs_in_sshd() {
    refuse "sshd's $1 keeps the cluster out." \
        "If the owner agrees, add the lines 'Match User lending' and '$1 $2' above all other Match blocks of sshd, or else at the end of /etc/ssh/sshd_config, and reload sshd."
}

check_sshd() {
    depends_on_login='^[[:space:]]*match[[:space:]].*(address|host|port|rdomain|group.*(lending|[*]))'
    ! grep -qsiE "$depends_on_login" "$ROOT/etc/ssh/sshd_config" "$ROOT"/etc/ssh/sshd_config.d/* || return 0
    sshd -T -C user=lending,host=localhost,addr=127.0.0.1 >"$SCRATCH/sshd" 2>/dev/null || return 0
    groups="lending $(id -nG lending 2>/dev/null || true)"
    [ -z "$(sshd_setting allowusers)" ] || sshd_list_has allowusers lending || needs_in_sshd AllowUsers lending
    # shellcheck disable=SC2086
    [ -z "$(sshd_setting allowgroups)" ] || sshd_list_has allowgroups $groups || needs_in_sshd AllowGroups lending
    ! sshd_list_has denyusers lending || needs_in_sshd DenyUsers nobody
    # shellcheck disable=SC2086
    ! sshd_list_has denygroups $groups || needs_in_sshd DenyGroups nobody
    [ "$(sshd_setting pubkeyauthentication)" != no ] || needs_in_sshd PubkeyAuthentication yes
    [ -z "$(sshd_setting authenticationmethods)" ] || sshd_list_has authenticationmethods any publickey ||
        needs_in_sshd AuthenticationMethods publickey
    [ -z "$(sshd_setting authorizedkeysfile)" ] || sshd_reads_the_key ||
        needs_in_sshd AuthorizedKeysFile .ssh/authorized_keys
}
