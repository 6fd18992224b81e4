#!/bin/sh
# Drops the packets that this server would route from one of its networks to another.
# Those of containers, virtual machines and Pods pass. Usage: sh FILE load|keep [INTERFACE...]
command=$1
shift
named=" $* "

# An interface leads to a network if it is named, is hardware or a VPN, or is a bond, a VLAN or a bridge on top of one.
is_network() {
    case $named in *" $1 "*) return 0 ;; esac
    [ ! -e "/sys/class/net/$1/device" ] || return 0
    # Network plugins can use WireGuard too.
    case $1 in flannel* | cilium_* | *.cali | antrea-* | kilo*) return 1 ;; esac
    # These are the types of PPP, and of WireGuard and tun.
    ! grep -qsxE '512|65534' "/sys/class/net/$1/type" || return 0
    ! grep -qsx DEVTYPE=vxlan "/sys/class/net/$1/uevent" || return 1
    for lower in "/sys/class/net/$1"/lower_*; do
        if [ -e "$lower" ] && is_network "${lower##*/lower_}"; then return 0; fi
    done
    return 1
}

print_rules() {
    networks=
    for folder in /sys/class/net/*; do
        ! is_network "${folder##*/}" || networks="$networks \"${folder##*/}\","
    done
    echo 'add table ip lending'
    echo 'add chain ip lending forward { type filter hook forward priority 0; }'
    echo 'flush chain ip lending forward'
    for network in $networks; do
        echo "add rule ip lending forward iifname ${network%,} oifname != ${network%,} oifname { $networks } drop"
    done
}

load() { print_rules | nft -f -; }

# The server can enter another network, and the owner's firewall can flush all rules.
keep() {
    {
        ip -4 -oneline monitor address &
        nft monitor tables
        kill $!
    } | while read -r event _; do [ "$event" = add ] || load; done
}

"$command"
