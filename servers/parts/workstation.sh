# What a server needs at which somebody sits.

prepare_workstation() {
    getent passwd "$owner" >/dev/null ||
        refuse "It has no user $owner, who could take it back." "Name the login that the owner has on this computer."
    for file in /etc/sudoers.d/take-back /etc/systemd/system/owner-first.service; do put_file "$file"; done
    # A desktop would suspend the idle computer even while Pods run.
    $keep_suspend || for unit in sleep.target suspend.target; do mask_unit "$unit"; done
}
