# The command line.

usage() {
    cat <<'TEXT'
usage: prepare-server check|apply|check-undo|undo --name NAME [OPTION...]

Run it as root on a server that is to be lent to a kubeadm cluster.

  check       say what apply would change, or why it would refuse
  apply       prepare the server
  check-undo  say what undo would change, or why it would refuse
  undo        put back what apply has changed, and remove the guard and the cluster's images and logs

  --name NAME           the host name that this server must have
  --any-name            undo the preparation whatever the host name is, in place of --name
  --host-id TEXT        its hostID in the list; it then refuses a join that is meant for another hostID
  --endpoint HOST:PORT  its address in the list; without a hostID, it refuses a join for another name and address
  --key TEXT            the public SSH key with which the cluster logs in; required for check and apply
  --key-from CIDR       a network from which that key may log in, which shuts out all others; repeatable
  --remove-key TEXT     a former public key of the cluster, which may no longer log in
  --kubernetes VERSION  the cluster's version, such as v1.34; required for check and apply
  --repository URL      a mirror of Kubernetes' apt repository for that version, with its Release.key
  --repository-key URL  another Release.key for that repository, if its own has expired
  --network CIDR        a network with nodes or lent servers, which a running firewall is to admit; repeatable
  --tunnel-port PORT    the UDP port of the network plugin; default 8472, which is Flannel's
  --pod-range CIDR      the cluster's Pod range, which firewalld needs
  --workstation LOGIN   prepare it as a workstation, which this local user may take back
  --keep-suspend        let that workstation suspend

Only a login from another computer shows that the cluster can use the server. prepare.yaml ends with one.

Exit codes: 0 done, 1 refused and unchanged, 2 wrong arguments or a failed step, 3 lent, so only the keys are done.
TEXT
}

# expect OPTION VALUE PATTERN EXAMPLE
expect() {
    case $2 in *[![:print:]]*) fail "$1 has more than one line, or a character that is not plain ASCII." ;; esac
    printf '%s\n' "$2" | grep -qxE -- "$3" || fail "$1 is '$2', and has to be $4."
}

# ufw rewrites any other form, and the rule would then not be found again.
expect_network() {
    example='a network such as 192.0.2.0/24, written with its first address'
    expect "$1" "$2" '([0-9]{1,3}\.){3}[0-9]{1,3}(/([1-9]|[12][0-9]|3[0-2]))?|[0-9a-f]*:[0-9a-f:]*(/[1-9][0-9]*)?' "$example"
    echo "$2" | awk -F '[./]' 'NF > 3 {
        address = (($1 * 256 + $2) * 256 + $3) * 256 + $4
        exit $1 > 255 || $2 > 255 || $3 > 255 || $4 > 255 || (NF == 5 && address % 2 ^ (32 - $5))
    }' || fail "$1 is '$2', and has to be $example."
}

# public_key OPTION VALUE: print it without its comment. A wrong value is not shown, because it may be the private key.
public_key() {
    printf '%s\n' "$2" | tr -d '\r' | sed -nE '1s,^((ssh|ecdsa)-[a-z0-9-]+ [A-Za-z0-9+/=]+)( .*)?$,\1,p' | grep . ||
        fail "$1 has to be the line in the file of a public SSH key, whose name ends with .pub."
}

read_arguments() {
    name='' host_id='' endpoint='' key='' version='' repository='' repository_key='' networks='' pod_range='' owner=''
    key_from='' former_key='' tunnel_port=8472 keep_suspend=false any_name=false undoing=false
    command=${1:-}
    case $command in
    check | apply) shift ;;
    check-undo | undo) undoing=true && shift ;;
    help | -h | --help) usage && exit 0 ;;
    *) usage >&2 && exit 2 ;;
    esac
    while [ $# != 0 ]; do
        option=$1
        shift
        case $option in
        --keep-suspend) keep_suspend=true && continue ;;
        --any-name) any_name=true && continue ;;
        -h | --help) usage && exit 0 ;;
        --*=*) value=${option#*=} option=${option%%=*} ;;
        *) value=${1:-} && { [ $# = 0 ] || shift; } ;;
        esac
        case $option in
        --name) name=$value ;;
        --host-id) host_id=$value ;;
        --endpoint) endpoint=$value ;;
        --key) key=$value ;;
        --key-from) expect_network "an entry of key_from (--key-from)" "$value" && key_from=${key_from:+$key_from,}$value ;;
        --remove-key) former_key=$value ;;
        --kubernetes) version=$value ;;
        --repository) repository=${value%/} ;;
        --repository-key) repository_key=$value ;;
        --network) expect_network "an entry of networks (--network)" "$value" && networks="$networks ${value%/32}" ;;
        --pod-range) pod_range=$value ;;
        --tunnel-port) tunnel_port=$value ;;
        --workstation) owner=$value ;;
        *) fail "there is no option $option. See prepare-server --help." ;;
        esac
    done
}

check_arguments() {
    $undoing || ! $any_name || fail "--any-name is only for the undo. Name the server with --name."
    $any_name || expect --name "$name" '[A-Za-z0-9][A-Za-z0-9.-]*' 'the host name of this server'
    expect --tunnel-port "$tunnel_port" '[1-9][0-9]{0,4}' 'a port'
    [ -z "$pod_range" ] || expect_network "pod_range (--pod-range)" "$pod_range"
    [ -z "$owner" ] || expect --workstation "$owner" '[A-Za-z0-9_][A-Za-z0-9_.@-]*' 'the login of a local user'
    ! $undoing || return 0
    key=$(public_key --key "$key")
    [ -z "$former_key" ] || former_key=$(public_key --remove-key "$former_key")
    [ "$key" != "$former_key" ] || fail "--remove-key is the same key as --key."
    expect --kubernetes "$version" 'v?1\.[1-9][0-9]([.+-].*)?' 'a version such as v1.34'
    minor=$(echo "${version#v}" | cut -c 1-4)
    repository=${repository:-https://pkgs.k8s.io/core:/stable:/v$minor/deb}
    expect --repository "$repository" '(https?|file):/[^] [#]+' 'a URL'
    [ -z "$repository_key" ] || expect --repository-key "$repository_key" '(https?|file):/[^] [#]+' 'a URL'
}
