# Warns of proxies that can keep the server from joining.

# containerd pulls the images, and has neither the proxy of logins nor Docker's.
warn_of_containerds_proxy() {
    process=$(systemctl show --value --property=MainPID containerd 2>/dev/null) || true
    ! grep -qszi '^https_proxy=.' "$ROOT/proc/$process/environ" || return 0
    for file in $(existing '/etc/environment /etc/systemd/system/docker.service.d/*.conf /etc/docker/daemon.json'); do
        proxy=$(without_comments <"$ROOT$file" | tr -d "\"'\r" | grep -ioE 'https?[_-]proxy *[=:] *[^ ,}]+' | sort -df |
            tail -n 1 | sed -E 's/^[^=:]*[=:] *//; s,[^/]*@,USER:PASSWORD@,')
        [ -n "$proxy" ] || continue
        echo "Warning: $file names a proxy, which containerd does not have, so it may pull no image." \
            "Write /etc/systemd/system/containerd.service.d/proxy.conf with the lines '[Service]' and" \
            "'Environment=HTTPS_PROXY=$proxy NO_PROXY=localhost', add your own registries and the cluster's Service" \
            "range to NO_PROXY, and run 'systemctl daemon-reload && systemctl restart containerd'."
        return
    done
}

# Ubuntu's sudo reads /etc/environment. The proxy may reach the API server, so this is no reason to refuse.
warn_of_kubeadms_proxy() {
    runuser --user lending -- sudo -n env >"$SCRATCH/environment" 2>/dev/null || return 0
    grep -qi '^https_proxy=.' "$SCRATCH/environment" || return 0
    sed -n 's/^no_proxy=//Ip' "$SCRATCH/environment" | tr ', ' '\n' | grep -qvE '^(localhost|127\..*|::1|)$' ||
        echo "Warning: sudo gives kubeadm an HTTPS proxy, through which it would ask the API server." \
            "Add the address of the API server to no_proxy in /etc/environment."
}
