# shellcheck shell=sh
# Mounts for the scripts that set up a test host.

[ $$ = 1 ] || { echo "$0: to be run as process 1 of new namespaces only" >&2; exit 2; }

# Otherwise mount(8) keeps its notes in the /run of this machine.
mount() { command mount --no-mtab "$@"; }
# With "bind" the flag belongs to this mount alone, not to the file system that the machine shares.
read_only() { mount --bind "$1" "$2" && mount -o remount,bind,ro "$2"; }
