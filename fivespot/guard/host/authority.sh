# Whether our join wrote the node's certificate authority (CA). The mark alone also lies beside a node that the owner
# sets up after a join that has failed.
#
# The fact "authority" has the hashes of the keys that the join was told to trust. They recognize a join that broke off
# or lost power. A join that reaches its end adds the checksum of the CA that it wrote.

join_wrote_authority() {
    # Releases up to 0.12.0 have recorded no CA.
    recall authority || return 0
    trusted=$fact
    case " $trusted " in *" $(print_authority_checksum) "*) return ;; esac
    if is_joining; then
        # A join that gets its CA from a URL is told of no key, but the guard sees that it is under way.
        if [ -z "$trusted" ] && [ "$window" != none ]; then return; fi
    else
        written_during_join || return 1
    fi
    # A join can break off before it has a CA, and a power cut can leave empty files.
    [ -n "$(print_authority)" ] || { [ ! -s "$KUBELET_CONF" ] && return; }
    for key in $(print_authority | print_key_hashes); do
        case $trusted in *"$key"*) return ;; esac
    done
    return 1
}

# The owner may join the same cluster by hand.
written_during_join() {
    stat -c %Y "$STATE_DIR/lending" "$JOIN_FILE" "$CA_FILE" 2>/dev/null |
        awk -v limit="$JOIN_LIMIT" 'NR == 1 { end = $1 + limit } NR > 1 && $1 < end { found = 1 } END { exit !found }'
}

# Call this before the join.
record_trusted_keys() { remember authority "$(print_trusted_keys 2>/dev/null | tr '\n' ' ')"; }

print_trusted_keys() {
    grep -oE 'sha256:[0-9a-f]{64}' "$TOKEN_FILE"
    if is_kubeadm; then
        print_embedded_authority <"$ROOT$(print_yaml_value kubeConfigPath <"$TOKEN_FILE")"
    else
        base64 -d "$TOKEN_FILE" | gzip -d | print_embedded_authority
    fi | print_key_hashes
}

# Call this after the join.
record_authority() { recall authority && remember authority "$fact $(print_authority_checksum)"; }

print_authority_checksum() { print_authority | cksum | tr ' ' -; }

print_authority() {
    { cat "$KUBELET_CONF" "$BOOTSTRAP_CONF" | print_embedded_authority | grep . || grep . "$CA_FILE"; } 2>/dev/null
}

print_embedded_authority() { print_yaml_value certificate-authority-data | base64 -d; }

# print_yaml_value KEY: read YAML, and print the first value of that key.
print_yaml_value() { awk -v key="$1:" '$1 == key { gsub(/["\047]/, ""); print $2; exit }'; }

# Read certificates, and print the hashes of their public keys, as in kubeadm's caCertHashes. A CA may be a bundle.
print_key_hashes() {
    awk '/END CERT/ { print text } { text = /-/ ? "" : text $1 }' | while read -r certificate; do
        printf %b "$(echo "$certificate" | base64 -d | print_key_in_octal)" | sha256sum
    done | awk '{ print $1 }'
}

# In DER, each field has a type, a size and its content. The key is the seventh field of a certificate's signed part.
# This saves the need for openssl.
print_key_in_octal() {
    od -A n -v -t u1 | awk '
        function enter_field(    digits) {
            size = byte[at + 1]
            at += 2
            if (size < 128) return
            digits = size - 128
            for (size = 0; digits--;) size = size * 256 + byte[at++]
        }
        { for (i = 1; i <= NF; i++) byte[count++] = $i }
        END {
            enter_field()
            enter_field()
            for (i = 1; i < 7; i++) { enter_field(); at += size }
            i = at
            for (enter_field(); i < at + size && i < count; i++) printf "\\0%03o", byte[i]
        }'
}
