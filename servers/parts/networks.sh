# Networks and ports: which covers which, and which interfaces lead to one.

# Functions for awk. A network that is not of IPv4 covers only itself. Ports are a list such as 22,6000:6007.
# shellcheck disable=SC2016
AWK_NETWORKS='
function is_ipv4(network) { return network ~ /^[0-9.]+(\/[0-9]+)?$/ }
function bits(network, part) { return split(network, part, "/") == 2 ? part[2] + 0 : 32 }
function prefix(network, count, part) {
    split(network, part, "[./]")
    return int((((part[1] * 256 + part[2]) * 256 + part[3]) * 256 + part[4]) / 2 ^ (32 - count))
}
function covers(wide, narrow) {
    if (!is_ipv4(wide) || !is_ipv4(narrow)) return wide == narrow
    return bits(wide) <= bits(narrow) && prefix(wide, bits(wide)) == prefix(narrow, bits(wide))
}
function has_port(ports, port, entry, i, ends) {
    for (i = split(ports, entry, ","); i; i--)
        if (split(entry[i], ends, "[:-]") == 2 ? ends[1] + 0 <= port && port <= ends[2] + 0 : entry[i] == port "") return 1
    return 0
}
function has_word(words, word) { return index(" " words " ", " " word " ") }'

# Print the interfaces that lead to a network, on one line.
interfaces_to() {
    { ip route get "${1%/*}" || true; ip route show root "$1"; } 2>/dev/null | grep -v '^local ' |
        sed -n 's/.* dev \([^ ]*\).*/\1/p' | sort -u | paste -s -d ' '
}
