# The record of what the preparation has changed, from which it is undone.
#
#   changes   one line for each change, such as "package kubeadm". Lines are only added, and undo reads them backwards.
#             The first line has the version of the record. "unknown" is followed by what an earlier version has not
#             recorded, and the last "home" is that of the user lending.
#             "forwarding" is followed by off, on or docker, as it was found, and "network" by an interface of that time.
#   host-id   the hostID, which the script of a join compares with that of its spec
#   listed-as the name and the endpoint in the list, which that script compares if either side has no hostID
#   key       the latest key of the cluster, and key-from, the networks to which this script has limited it
#   owners-logs  the logs of Pods that were there before the preparation
#   before/   a copy of each file that was replaced
#   pending/  steps that are due, and whose result cannot be seen afterwards, such as a restart

STORED_RECORD=$ROOT/var/lib/fivespot-prepare
RECORD_VERSION='version 4'
KINDS_OF_CHANGES='enable|file|firewalld|folder|forwarding|hold|home|mask|network|owners-image|package|ufw|unknown|user|wrote'
# The first pass works on a copy.
record=$SCRATCH/record

is_recorded() { grep -qxF -- "$*" "$record/changes"; }

recorded() { sed -n "s/^$1 //p" "$record/changes"; }

add_to_record() { is_recorded "$@" || { echo "$*" >>"$record/changes" && sync "$record/changes"; }; }

# note NAME VALUE: keep a value that a later run may replace.
note() {
    [ "$2" != "$(noted "$1")" ] || return 0
    printf '%s\n' "$2" >"$record/$1.new"
    mv "$record/$1.new" "$record/$1"
}

noted() { cat "$record/$1" 2>/dev/null || true; }

# Note a change that the options ask for, whether or not it is made already.
note_as_wanted() { echo "$*" >>"$SCRATCH/wanted"; }

make_pending() { : >>"$record/pending/$1"; }

is_pending() { [ -e "$record/pending/$1" ]; }

checksum() { sha256sum <"$ROOT$1" | cut -d ' ' -f 1; }

is_as_written() { [ -f "$ROOT$1" ] && is_recorded wrote "$1" "$(checksum "$1")"; }

was_prepared() { is_recorded user lending; }

load_record() {
    if [ -d "$STORED_RECORD" ]; then
        cp -a "$STORED_RECORD" "$record"
        migrate_record
        check_record_is_known
    else
        mkdir -m 700 "$record"
        mkdir "$record/before" "$record/pending"
        echo "$RECORD_VERSION" >"$record/changes"
    fi
}

check_record_is_known() {
    unknown=$(sed "1 { /^$RECORD_VERSION\$/d; }" "$record/changes" | grep -avxE "($KINDS_OF_CHANGES) .+|" | head -n 1 |
        tr -c '[:print:]\n' '?')
    [ -z "$unknown" ] || refuse "This script does not know the line '$unknown' in ${STORED_RECORD#"$ROOT"}/changes." \
        "Use the newest release of fivespot. If the line is damaged, remove it."
}

store_record() {
    if [ ! -d "$STORED_RECORD" ]; then
        rm -rf "$STORED_RECORD.new"
        cp -a "$record" "$STORED_RECORD.new"
        sync -f "$STORED_RECORD.new"
        mv "$STORED_RECORD.new" "$STORED_RECORD"
    elif [ "$(sed -n 1p "$STORED_RECORD/changes")" != "$RECORD_VERSION" ]; then
        cp "$record/changes" "$STORED_RECORD/changes.new"
        sync "$STORED_RECORD/changes.new"
        mv "$STORED_RECORD/changes.new" "$STORED_RECORD/changes"
    fi
    record=$STORED_RECORD
}
