# The two passes: how a step announces a change, refuses, warns or fails.

# Only root may read it, because the owner's settings and apt sources can have passwords.
SCRATCH=$ROOT/var/cache/fivespot-prepare
# apt downloads and verifies as a user of its own, who has to reach this folder. It gets nothing secret.
DOWNLOADS=$SCRATCH-downloads
planning=true

fail() {
    echo "Failed: $*" >&2
    exit 2
}

# refuse CAUSE REMEDY
# The first pass goes on, so that one run names all causes.
refuse() {
    $planning || fail "$1 $2"
    echo "Refused: $1 $2" >>"$SCRATCH/refusals"
}

warn() { ! $planning || echo "Warning: $*"; }

# A server that is prepared may join all the same, and must not miss an upgrade.
refuse_or_warn() { if was_prepared; then warn "$1" "$2"; else refuse "$1" "$2"; fi; }

stop_if_refused() {
    [ -e "$SCRATCH/refusals" ] || return 0
    cat "$SCRATCH/refusals"
    echo "Nothing was changed."
    exit 1
}

# will CHANGE: announce a change, and succeed only in the pass that makes it.
will() {
    if $planning; then
        echo "To do: $1" >>"$SCRATCH/plan"
        return 1
    fi
    echo "Doing: $1"
}

stays() { $planning || echo "Stays: $*"; }

clean_up() {
    code=$?
    rm -rf "$SCRATCH" "$DOWNLOADS"
    # A step that fails by itself must not look like a refusal.
    $planning || [ $code = 0 ] || exit 2
}

# Run a command, and show its output only if it fails.
quietly() {
    "$@" >"$SCRATCH/output" 2>&1 </dev/null 9>&- && return
    tail -n 15 "$SCRATCH/output" >&2
    fail "the command $* has failed. Repair the cause and run this again, which completes the rest."
}

has() { command -v "$1" >/dev/null; }
