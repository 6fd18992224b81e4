# shellcheck shell=sh
# What the stand-ins share. They keep their own state in /dev/rig, which a census leaves out.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
export JOURNAL=/var/log/journal/all

# put FILE [TEXT]
put() {
    [ -d "${1%/*}/" ] || mkdir -p "${1%/*}"
    printf '%s\n' "${2-$1}" >"$1"
}

# await CONDITION: the pauses grow, because each costs a process.
await() {
    hundredths=1
    until eval "$1"; do
        /bin/sleep "${hundredths}e-2"
        [ "$hundredths" = 16 ] || hundredths=$((hundredths * 2))
    done
}

# flag NAME DEFAULT ARGUMENT...: set $value to that of the last --NAME=VALUE.
# shellcheck disable=SC2034 # for the caller
flag() {
    name=$1 value=$2
    shift 2
    for argument; do
        case $argument in "--$name="*) value=${argument#*=} ;; esac
    done
}

has_fault_at() { { read -r fault at </dev/rig/fault; } 2>/dev/null && [ "$at" = "$1" ]; }

# step NAME: here the test can make the program fail, or hang until the fault is removed.
step() {
    has_fault_at "$1" || return 0
    [ "$fault" = hang ] || exit 1
    : >/dev/rig/reached
    await '[ ! -e /dev/rig/fault ]'
}

# ask_runtime SOCKET list|remove
ask_runtime() {
    perl -e 'socket(S, 1, 1, 0) && connect(S, pack "S Z108", 1, $ARGV[0]) or exit 1;
        syswrite S, "$ARGV[1]\n"; print <S>' "$@"
}

# Print the mount points, with the kernel's escapes.
print_mounts() { cut -d ' ' -f 2 /proc/mounts; }

# get_certificate BOOTSTRAP_KUBECONFIG KUBECONFIG CERT_DIR: a kubelet's TLS bootstrap.
get_certificate() {
    cluster=/dev/rig/$(sed -n 's|.*server: https://\(.*\):6443|\1|p' "$1")
    mkdir -p "$3"
    cp "$cluster/client.pem" "$3/kubelet-client-2027-03-02-19-00-05.pem"
    ln -sf "$3/kubelet-client-2027-03-02-19-00-05.pem" "$3/kubelet-client-current.pem"
    sed "s|token: .*|client-certificate: $3/kubelet-client-current.pem|" "$1" >"$2"
}
