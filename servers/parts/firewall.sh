# Lets the running firewall admit the cluster. A firewall is never enabled or reloaded.

# The port in the list may be that of a router, which forwards it.
ssh_port() { sshd -T 2>/dev/null | awk '$1 == "port" && !port { port = $2 } END { print port ? port : 22 }'; }

open_firewall() {
    if ufw_runs; then
        firewall=ufw
    elif firewalld_runs; then
        firewall=firewalld
    else
        return 0
    fi
    [ -n "$networks" ] || refuse "$firewall is running, and has to admit the cluster." \
        "Name the cluster's networks under 'networks' in preparation.yaml, or with --network."
    for network in $networks; do
        "admit_in_$firewall" "$network"
    done
    [ $firewall = ufw ] || admit_pods_in_firewalld
}
