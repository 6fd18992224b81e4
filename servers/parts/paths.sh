# Patterns of paths on the server.

# Print each path that exists of some patterns.
existing() {
    (
        cd "$ROOT/"
        # shellcheck disable=SC2013
        for path in $(echo "$*" | sed -E 's,(^| )/,\1,g'); do
            [ ! -e "$path" ] || echo "/$path"
        done
    )
}

first_existing() { existing "$@" | sed -n 1p; }
