# The cluster's key among the authorized keys of lending. Other keys stay, and so do the limits that a key has.

# Functions for awk. A line is [OPTIONS] TYPE VALUE [COMMENT], where OPTIONS has blanks and commas only within quotes.
# shellcheck disable=SC2016
AWK_KEYS='
function options_of(line) {
    if (line ~ /^(ssh|ecdsa|sk)-/) return ""
    match(line, /^([^ \t"]|"([^"\\]|\\.)*")*/)
    return substr(line, 1, RLENGTH)
}
function key_of(line, word) {
    split(substr(line, length(options_of(line)) + 1), word, " ")
    return line ~ /^(#|$)/ || word[2] == "" ? "" : word[1] " " word[2]
}
# Return the value of from=, and set before_from and after_from to the options around it.
function from_of(options, option) {
    for (before_from = ""; match(options, /^([^,"]|"([^"\\]|\\.)*")+/); before_from = before_from option ",") {
        option = substr(options, 1, RLENGTH)
        after_from = substr(options, RLENGTH + 1)
        if (tolower(option) ~ /^from="/) return substr(option, 7, length(option) - 7)
        options = substr(after_from, 2)
    }
    return after_from = ""
}
function is_within(networks, limit, narrow, wide, i, j) {
    for (i = split(networks, narrow, ","); i; i--) {
        for (j = split(limit, wide, ","); j && !covers(wide[j], narrow[i]); j--) continue
        if (!j) return 0
    }
    return limit !~ /!/
}
{ whole = $0; sub(/^[ \t]+/, ""); sub(/\r$/, "") }'

# with_key <KEYS: a new key gets the options of the cluster's former one. Without a note of that, it is the first.
with_key() {
    awk -v key="$key" -v former="$former_key" -v latest="$(noted key)" "$AWK_NETWORKS$AWK_KEYS"'
        { this = key_of($0) }
        this == key { found = 1 }
        this != "" && (!keys++ || this == latest) { inherited = options_of($0) }
        this == "" || this != former { print whole }
        END { if (!found) print (inherited == "" ? "" : inherited " ") key }'
}

# with_limit <KEYS: a limit that somebody else has written is only narrowed.
with_limit() {
    awk -v key="$key" -v wanted="$key_from" -v own="$(noted key-from)" -v scratch="$SCRATCH" "$AWK_NETWORKS$AWK_KEYS"'
        wanted == "" || key_of($0) != key { print whole; next }
        { options = options_of($0); limit = from_of(options) }
        limit != "" && limit != own {
            print limit >(scratch "/foreign-limit")
            if (!is_within(wanted, limit)) { print limit >(scratch "/kept-limit"); print whole; next }
        }
        { print before_from "from=\"" wanted "\"" after_from (options == "" ? " " : "") substr($0, length(options) + 1) }'
}

has_key() { awk -v key="$1" "$AWK_NETWORKS$AWK_KEYS"'key_of($0) == key { found = 1 } END { exit !found }' "$2"; }

# authorize_key HOME
authorize_key() {
    keys=$1/.ssh/authorized_keys
    if [ -e "$keys" ]; then awk 1 "$keys"; fi >"$SCRATCH/present-keys"
    with_key <"$SCRATCH/present-keys" >"$SCRATCH/unlimited-keys"
    with_limit <"$SCRATCH/unlimited-keys" >"$SCRATCH/keys"
    [ ! -e "$SCRATCH/kept-limit" ] || warn "key_from is not applied, because it would widen the limit" \
        "'$(paste -s -d ' ' "$SCRATCH/kept-limit")' that somebody has given the key. Change from= in ${keys#"$ROOT"}."
    changes=
    has_key "$key" "$SCRATCH/present-keys" || changes=", let lending log in with the cluster's key"
    cmp -s "$SCRATCH/unlimited-keys" "$SCRATCH/keys" || changes="$changes, accept the key only from $key_from"
    [ -z "$former_key" ] || ! has_key "$former_key" "$SCRATCH/present-keys" || changes="$changes, remove the former key"
    if [ -n "$changes" ] && will "${changes#, }"; then
        mkdir -p "$1/.ssh"
        cp "$SCRATCH/keys" "$keys.new"
        chmod -R go= "$1/.ssh"
        chown lending "$1" "$1/.ssh" "$keys.new"
        mv -f "$keys.new" "$keys"
    fi
    ! $planning || return 0
    note key "$key"
    [ -z "$key_from" ] || [ -e "$SCRATCH/foreign-limit" ] || note key-from "$key_from"
    others=$(awk -v key="$key" "$AWK_NETWORKS$AWK_KEYS"'key_of($0) != "" && key_of($0) != key' "$keys" | grep -c .) || true
    [ "$others" = 0 ] || stays "$others more of the keys in ${keys#"$ROOT"}, which give root too." \
        "--remove-key removes a former key of the cluster."
}
