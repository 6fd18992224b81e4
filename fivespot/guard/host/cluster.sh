# The guard's only two requests: it reads this server's Node, and writes the receipt into that Node's status.
# Both use the kubelet's certificate. What comes back is compared or checked for its form, and never run.

LABEL=5spot.node.cluster.x-k8s.io/stop-at
ANSWER=$RUN_DIR/answer

# Print the Node's name, which need not be the host's. The certificate's subject has it after "system:node:".
# In the certificate's encoding, the byte before that text is its length. This saves the need for openssl.
node_name() {
    sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/{ /END CERTIFICATE/q; /BEGIN CERTIFICATE/!p; }' "$CERTIFICATE" |
        base64 -d | od -A n -v -t u1 | awk '
        {
            for (i = 1; i <= NF; i++) {
                byte[++count] = $i
                text = text ($i > 32 && $i < 127 ? sprintf("%c", $i + 0) : " ")
            }
        }
        END {
            start = index(text, "system:node:")
            name = substr(text, start + 12, byte[start - 1] - 12)
            if (!start || name !~ /^[a-z0-9][-a-z0-9.]*$/) exit 1
            print name
        }'
}

# Set $node_url and $authority from the kubelet's files.
find_node() {
    name=$(node_name) || return 1
    server=$(print_yaml_value server <"$KUBELET_CONF")
    [ -n "$server" ] || return 1
    authority=$(print_yaml_value certificate-authority <"$KUBELET_CONF")
    if [ -z "$authority" ]; then
        authority=$RUN_DIR/ca.crt
        print_embedded_authority <"$KUBELET_CONF" >"$authority" || return 1
    fi
    node_url=${server%/}/api/v1/nodes/$name
}

# request END_OF_URL [CURL_ARGUMENT...]: print the answer with its headers.
# A proxy in systemd's environment is for the internet. An older curl does not understand the ranges in NO_PROXY.
request() {
    url=$node_url$1
    shift
    timeout -s KILL 10 curl --disable --silent --show-error --include --globoff --proto =https --max-time 8 \
        --noproxy '*' --user-agent fivespot-guard --cacert "$authority" --capath "$RUN_DIR" --cert "$CERTIFICATE" \
        "$@" --url "$url" 2>"$RUN_DIR/last-error"
}

# Reduce an answer to one line for take_answer. With "pretty", the API server writes one field a line and indents it
# by its depth, so no annotation can pass for a label.
summarize_answer() {
    awk -F '"' -v label="$LABEL" '
        function word(text) { return text ~ /^[-0-9A-Za-z:]+$/ ? text : "none" }
        { sub(/\r$/, "") }
        /^HTTP\// { split($0, words, " "); code = words[2] }
        /^[Dd]ate: / { date = substr($0, 7) }
        /^  "/ { outer = $2 }
        /^    "/ { inner = $2; field[outer "." inner] = $4 }
        /^      "/ { field[outer "." inner "." $2] = $4 }
        /^    "unschedulable": true/ { cordon = "cordoned" }
        END {
            # A proxy can answer 404 too.
            if (code == 404 && field["details.kind"] == "nodes") code = "gone"
            print word(code), word(field["metadata.uid"]), word(field["metadata.creationTimestamp"]),
                word(field["status.nodeInfo.machineID"]), word(field["metadata.labels." label]), word(cordon), date
        }'
}

# Make a request, and leave the summary in the file $ANSWER. An answer that was cut short counts as none.
ask() {
    response=$(request "$@") || response=
    read_uptime
    write_line "$ANSWER" "$uptime $(printf '%s\n' "$response" | summarize_answer)"
}

# Set the variables of an answer that has arrived, or fail.
take_answer() {
    [ -e "$ANSWER" ] || return 1
    read -r answered_at answer node_uid node_created node_machine label cordon answer_date <"$ANSWER"
    mv -f "$ANSWER" "$RUN_DIR/last-answer"
}

ask_for_node() { ask '?pretty=true'; }

# set_clock HTTP_DATE UPTIME_AT_THAT_MOMENT
set_clock() {
    # date(1) takes an empty text for midnight.
    [ -n "$1" ] || return 1
    cluster_time=$(date -u -d "$1" +%s) && is_unix_time "$cluster_time" || return 1
    remember_until_boot boot-time $((cluster_time - $2))
}

note_wall_offset() {
    read_clock
    offset=$((now - $(date +%s)))
    recall wall-offset || fact=0
    change=$((offset - fact))
    [ "${change#-}" -le 2 ] || remember wall-offset "$offset"
}

utc_time() { date -u -d "@$1" +%Y-%m-%dT%H:%M:%SZ; }

# Another server may have a Node of this name by now. Because of the uid, the API server refuses to change that one.
# The heartbeat keeps the node controller from replacing the message.
send_receipt() {
    read_clock
    recall vacated
    message="fivespot: vacated at $(utc_time "$fact")"
    recall ended
    message="$message ($fact, lending $lending)"
    recall node-uid
    patch=$(printf '{
        "metadata": { "uid": "%s" },
        "status": { "conditions": [
            { "type": "Ready", "status": "False", "reason": "HostVacated", "message": "%s", "lastHeartbeatTime": "%s" }
        ] }
    }' "$fact" "$message" "$(utc_time "$now")")
    ask '/status?pretty=true' --request PATCH --header 'Content-Type: application/strategic-merge-patch+json' \
        --data "$patch"
}
