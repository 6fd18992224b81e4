# How entries are removed, with the volumes that are mounted in them.
#
# This happens in a private mount namespace. An unmount there does not spread to the owner's mounts, and no new mount
# can appear there, so a deletion never enters a volume. Once a mount point is deleted, Linux detaches its volume in all
# other namespaces. That also works while a program of the owner's uses the volume, or while its file server is silent.

# remove_entries SECONDS: read one entry a line. Fail if that takes longer, or if a volume stays mounted.
remove_entries() {
    entries=$(print_real_paths)
    [ -n "$entries" ] || return 0
    printf '%s\n' "$entries" | run_for "$1" unshare --mount sh "$SELF" remove-privately && nothing_is_mounted
}

# run_for SECONDS COMMAND...: fail only if it takes longer, because a reset or a deletion also fails over trifles.
run_for() {
    limit=$1
    shift
    timeout -s KILL "$limit" "$@"
    # GNU's timeout exits with 137, and that of uutils with 124.
    case $? in 124 | 137)
        say "this command has failed after $limit seconds: $*"
        return 1
        ;;
    esac
}

# The table of mounts has no links in its paths. An entry that is a link is not followed.
print_real_paths() {
    while IFS= read -r entry; do
        cd -P "${entry%/*}" && printf '%s\n' "${PWD%/}/${entry##*/}"
    done
}

remove_privately() {
    entries=$(cat)
    print_mounts anywhere | with_each_line umount -l -c 2>/dev/null
    nothing_is_mounted 2>/dev/null && printf '%s\n' "$entries" | with_each_line rm -rf
}

nothing_is_mounted() {
    mounts=$(print_mounts here) && [ -z "$mounts" ] && return
    say "these volumes cannot be unmounted: $mounts"
    return 1
}

# print_mounts here|anywhere: print the mounts in $entries.
# A bind mount can show an entry at a second path. A volume there has to go too, or its mount point cannot be deleted.
# "anywhere" therefore compares only the ends of the entries' paths. Unmounting too much in private does no harm.
print_mounts() {
    printf '%s\n' "$entries" | awk -v root="$ROOT" -v scope="$1" '
        NR == FNR {
            entry = substr($0, length(root) + 1)
            for (folder = entry; sub("/[^/]*$", "", folder);) holds_entries[folder]
            if (scope == "anywhere" && !sub(".*/(pods|sandboxes)/", "/", entry)) sub(".*/", "/", entry)
            wanted[entry "/"]
            next
        }
        { path = $2; gsub(/\\040/, " ", path); gsub(/\\011/, "\t", path); gsub(/\\134/, "\\", path) }
        !(path in holds_entries) {
            for (entry in wanted) {
                place = index(path "/", entry)
                if (place == 1 || (place && scope == "anywhere")) { print path; next }
            }
        }' - "$ROOT/proc/mounts"
}

# with_each_line XARGS_ARGUMENT...
with_each_line() { grep . | tr '\n' '\0' | xargs -0 -r "$@"; }
