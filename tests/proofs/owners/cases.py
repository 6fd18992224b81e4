"""The table of servers as owners have them. To add one, add a row; ``Case`` explains the fields.

``FIVESPOT_OWNERS_CASE=WORDS ./dev prove owners`` plays only the rows that have these words in their names.
"""

from __future__ import annotations

from support.releases import PREPARING_RELEASES
from testservers import DEBIAN_12

from .case import BOTH, Case, Ending
from .networks import (
    ARE_APART,
    FORWARDING_IS_OFF,
    GUESTS_IN_THE_OFFICE,
    GUESTS_MEET,
    TWO_GUESTS,
    TWO_NETWORKS,
    WITHOUT_BR_NETFILTER,
    at_each_boot,
)
from .supplies import EARLIER_MINOR, MINOR, repository

REFUSED, LOGIN_FAILS = Ending.REFUSED, Ending.LOGIN_FAILS
CONFIG = "/etc/containerd/config.toml"
DROP_IN = "/etc/containerd/conf.d/99-nvidia.toml"

DOCKER = """
install_packages docker.io $(! grep -q trixie /etc/os-release || echo docker-cli)
docker load --quiet --input /mnt/programs/image.tar
docker run --detach --restart=always --stop-timeout=1 --name mine localhost/busybox:test sleep 100000
"""
# The cgroups of a booted server have no controllers.
PODMAN_WITH_CNI = """
install_packages podman containernetworking-plugins
printf '[network]\\nnetwork_backend = "cni"\\n[containers]\\npids_limit = 0\\n' >/etc/containers/containers.conf
podman load --quiet --input /mnt/programs/image.tar
podman network create shop_default
podman network create --driver macvlan --opt parent=eth0 --subnet 203.0.113.0/24 cameras
podman run --detach --restart=always --stop-timeout=1 --network shop_default --name shop \
    localhost/busybox:test sleep 100000
systemctl enable podman-restart
"""
UFW = "install_packages ufw; ufw allow 22/tcp; ufw --force enable\n"
CONTAINERD_2 = "ln -sf /mnt/containerd/* /usr/bin; systemctl restart containerd\n"
DOCKERS_FILE = f"""echo 'disabled_plugins = ["cri"]' >{CONFIG}\n"""
FULL_DEFAULTS = f"containerd config default >{CONFIG}; systemctl restart containerd\n"
OWN_ROOT = f"""
sed -i -e '/^root = /d' -e "1i root = '/var/lib/containerd/data'" {CONFIG}
systemctl restart containerd
"""
# Each server has an administrator with another key, and they share one home.
SHARED_HOME = """
cp -an /home/admin /mnt/shared
cat /home/admin/.ssh/authorized_keys >>/mnt/shared/admin/.ssh/authorized_keys
echo '/mnt/shared /home none bind' >>/etc/fstab
mount /home
"""
NO_NFS = "apt-get purge -qq --autoremove nfs-common rpcbind\n"
CONTAINER_REACHES_OUT = "docker exec mine busybox ping -c 1 -w 10 10.2.0.2\n"
MATCH = ("Match Address 203.0.113.0/24", "X11Forwarding yes")
NO_FORWARDING = "echo 'net.ipv4.ip_forward = 0' >/etc/sysctl.d/99-hardening.conf"


def sshd(*lines: str) -> str:
    return f"printf '%s\\n' {' '.join(map(repr, lines))} >/etc/ssh/sshd_config.d/site.conf; systemctl reload ssh"


def sudoers(name: str, line: str) -> str:
    return f"umask 337; echo '{line}' >/etc/sudoers.d/{name}"


def firewalld(*options: str) -> str:
    changes = "".join(f"firewall-cmd --permanent {each}; " for each in options)
    return f"install_packages firewalld; systemctl start firewalld; {changes}firewall-cmd --reload"


def held_away(package: str) -> str:
    return f"apt-get purge -qq {package}; apt-get update -qq; apt-mark hold {package}"


def nvidia_drop_in(plugin: str) -> str:
    """As NVIDIA's toolkit writes it: a copy of the file's own settings, and the new runtime."""
    return f"""
mkdir /etc/containerd/conf.d
grep -v ^imports {CONFIG} | cat - /dev/fd/3 3<<END >{DROP_IN}
[plugins."{plugin}".containerd.runtimes.nvidia]
runtime_type = "io.containerd.runc.v2"
[plugins."{plugin}".containerd.runtimes.nvidia.options]
BinaryName = "/usr/bin/nvidia-container-runtime"
END
sed -i -e /^imports/d -e "1i imports = ['/etc/containerd/conf.d/*.toml']" {CONFIG}
systemctl restart containerd
"""


def prepared_by(release: str = ".", options: str = "", minor: str = MINOR) -> str:
    """A run of a release's script, by default of today's."""
    return f"""
sh /mnt/supplies/{release}/prepare-server apply --name "$(hostname)" --key "$(cat /mnt/checkout/cluster-key.pub)" \
    --kubernetes {minor} --repository {repository("current", minor)} \
    --network 192.0.2.0/24 --pod-range 10.244.0.0/16 {options}
"""


_PLAIN = (
    Case(
        "nothing but sshd and sudo",
        "apt-get purge -qq --autoremove containerd conntrack curl iptables kmod nfs-common nftables",
        systems=BOTH,
    ),
    Case("Docker and ufw", DOCKER + UFW, systems=BOTH),
    Case("containerd 2 with Docker's file", DOCKERS_FILE + CONTAINERD_2),
    Case("containerd 1 without a file", "rm -r /etc/containerd; systemctl restart containerd", systems=BOTH),
    Case("the default file of containerd 1", FULL_DEFAULTS, systems=BOTH),
    Case("the default file of containerd 2", CONTAINERD_2 + FULL_DEFAULTS),
)
_LOGINS = (
    Case("a shared /home", SHARED_HOME, has_neighbour=True),
    Case("a /home that is read-only", "echo '/home /home none bind,ro' >>/etc/fstab; mount /home"),
    Case("sshd's AllowGroups", sshd("AllowGroups sudo"), REFUSED, ("AllowGroups",), BOTH),
    Case("sshd's AllowUsers with a pattern that fits", sshd("AllowUsers admin len*@192.0.2.*")),
    Case(
        "keys in a folder of root's",
        "install -D -m 644 ~/.ssh/authorized_keys /etc/ssh/keys/admin\n" + sshd("AuthorizedKeysFile /etc/ssh/keys/%u"),
        REFUSED,
        ("AuthorizedKeysFile",),
    ),
    Case(
        "a second factor for all but the administrator",
        sshd(
            "AuthenticationMethods publickey,keyboard-interactive",
            "KbdInteractiveAuthentication yes",
            "Match User admin",
            "AuthenticationMethods publickey",
        ),
        REFUSED,
        ("AuthenticationMethods",),
    ),
    Case(
        "sshd's AllowUsers for one network",
        sshd("Match Address 192.0.2.0/24", "AllowUsers admin"),
        LOGIN_FAILS,
        ("AllowUsers", "check_login"),
    ),
    Case(
        "sshd's Match block, and keys in a folder of root's",
        "install -D -m 644 ~/.ssh/authorized_keys /etc/ssh/keys/admin\n"
        + sshd("AuthorizedKeysFile /etc/ssh/keys/%u", *MATCH),
        LOGIN_FAILS,
        ("authorizedkeysfile /etc/ssh/keys/%u",),
        BOTH,
    ),
    Case(
        "sshd's Match block, and a ban on Ed25519",
        sshd(
            "PubkeyAcceptedAlgorithms rsa-sha2-512", "Match User admin", "PubkeyAcceptedAlgorithms ssh-ed25519", *MATCH
        ),
        LOGIN_FAILS,
        ("not in PubkeyAcceptedAlgorithms",),
        BOTH,
    ),
    Case(
        "sshd's Match block with a second factor",
        sshd("Match User *,!admin", "AuthenticationMethods publickey,password"),
        REFUSED,
        ("AuthenticationMethods",),
    ),
    Case(
        "sshd's Match block with a second factor for one network",
        sshd("Match User *,!admin Address 192.0.2.0/24", "AuthenticationMethods publickey,password"),
        LOGIN_FAILS,
        ("authenticationmethods publickey,password",),
    ),
    Case(
        "pam_access",
        """
        sed -i '/account.*pam_access/ s/^# *//' /etc/pam.d/sshd
        echo '-:ALL EXCEPT root admin:ALL' >>/etc/security/access.conf
        """,
        LOGIN_FAILS,
        ("pam_access", "check_login"),
        BOTH,
    ),
    Case("a login script that prints", "echo 'echo Welcome' >/etc/ssh/sshrc", LOGIN_FAILS, ("Welcome",)),
    Case("sudo's requiretty", sudoers("hardening", "Defaults requiretty"), systems=BOTH),
    Case("a later rule of sudo", sudoers("zz-site", "ALL ALL=(ALL) ALL"), LOGIN_FAILS, ("visudo",)),
    Case(
        "sudo-rs, as Ubuntu installs it",
        """
        install_packages sudo-rs
        mv /usr/bin/sudo /usr/bin/sudo.ws
        ln -s "$(command -v sudo-rs)" /usr/bin/sudo
        """,
    ),
    Case("no VERSION_ID", "sed -i /^VERSION_ID/d /usr/lib/os-release", REFUSED, ("VERSION_ID",)),
)
_NETWORKS = (
    Case("forwarding off in sysctl.d", NO_FORWARDING, REFUSED, ("/etc/sysctl.d/99-hardening.conf",)),
    Case(
        "forwarding off in sysctl.conf",
        "echo net.ipv4.conf.all.forwarding=0 >>/etc/sysctl.conf",
        REFUSED,
        ("/etc/sysctl.conf",),
        (DEBIAN_12,),
    ),
    Case(
        "forwarding off in ufw",
        UFW + "echo net/ipv4/ip_forward=0 >>/etc/ufw/sysctl.conf",
        REFUSED,
        ("/etc/ufw/sysctl.conf",),
    ),
    Case(
        "forwarding off since the preparation",
        earlier=prepared_by(),
        since=NO_FORWARDING,
        names=("Warning", "99-hardening.conf"),
    ),
    Case("firewalld with the interface in another zone", firewalld("--zone=work --add-interface=eth0"), systems=BOTH),
    Case("firewalld with the network in another zone", firewalld("--zone=internal --add-source=192.0.0.0/16")),
    Case(
        "ufw in French, as with Ubuntu's language pack",
        f"""{UFW}
        install -D /usr/share/ufw/messages/fr.mo /usr/share/locale/fr/LC_MESSAGES/ufw.mo
        echo LANGUAGE=fr_FR:fr >>/etc/default/locale
        LANGUAGE=fr LC_ALL=C ufw status | grep -q actif
        """,
    ),
    Case(
        "ufw, with another network and an owner before",
        UFW,
        earlier=prepared_by(options="--network 198.51.100.0/24 --workstation admin"),
        names=("198.51.100.0/24", "take-back", "suspend.target"),
    ),
    Case(
        "firewalld, with another network before",
        firewalld(),
        earlier=prepared_by(options="--network 198.51.100.0/24"),
        names=("198.51.100.0/24",),
    ),
    Case("ufw with a rule that blocks", UFW + "ufw deny in on eth0", REFUSED, ("deny in on eth0",), BOTH),
    Case(
        "ufw with rules that do not block",
        UFW + "ufw deny 3306/tcp; ufw limit ssh; ufw deny in on eth1; ufw deny from 192.0.2.66; ufw deny out 25",
    ),
    Case(
        "ufw with a rule that blocks, prepared by 0.9.0",
        UFW + "ufw reject from 192.0.0.0/16",
        earlier=prepared_by("0.9.0"),
        names=("Warning", "reject from 192.0.0.0/16"),
        stays=("image",),
    ),
    Case("ufw that blocks outgoing connections", UFW + "ufw default deny outgoing", REFUSED, ("allow out",)),
    Case(
        "rules of the owner's own in nftables",
        """
        echo 'table inet lab {
            chain input { type filter hook input priority 0
                ct state established,related accept; iif lo accept; tcp dport 22 accept
                counter reject
            }
        }' >>/etc/nftables.conf
        systemctl enable --now nftables
        """,
        names=("Warning", "SSH", "10250/tcp", "8472/udp", "forward"),
        keeps_warning=True,
        remedy="""
        sed -i '/dport 22/a ip saddr 192.0.2.0/24 tcp dport 10250 accept; ip saddr 192.0.2.0/24 udp dport 8472 accept' \
            /etc/nftables.conf
        systemctl reload nftables
        """,
    ),
    Case(
        "rules of the owner's own that admit the campus",
        """
        echo 'table inet lab {
            chain input { type filter hook input priority 0; policy drop
                ct state established,related accept; iif lo accept; ip saddr 192.0.0.0/16 accept
            }
        }' >>/etc/nftables.conf
        systemctl enable --now nftables
        """,
        names=("Warning",),
        remedy="true",
        keeps_warning=True,
    ),
    Case(
        "a proxy that sudo passes on, as on Ubuntu",
        """
        printf '%s\\n' https_proxy=http://192.0.2.10:3128 no_proxy=localhost,127.0.0.1 >>/etc/environment
        echo 'session required pam_env.so readenv=1' >>/etc/pam.d/sudo
        """,
        names=("Warning", "no_proxy"),
        remedy="""
        sed -i 's/^no_proxy=.*/&,192.0.2.10/' /etc/environment
        mkdir /etc/systemd/system/containerd.service.d
        printf '[Service]\\nEnvironmentFile=/etc/environment\\n' >/etc/systemd/system/containerd.service.d/site.conf
        systemctl daemon-reload; systemctl restart containerd
        """,
    ),
    Case(
        "a proxy that containerd lacks",
        "echo 'https_proxy=\"http://192.0.2.10:3128\"' >>/etc/environment",
        names=("Warning", "HTTPS_PROXY=http://192.0.2.10:3128 "),
    ),
    Case("Podman with CNI", PODMAN_WITH_CNI, systems=(DEBIAN_12,)),
)
_FORWARDING = (
    Case(
        "routing: two networks, and a firewall that flushes all rules",
        NO_NFS + at_each_boot(TWO_NETWORKS) + "echo net.ipv4.conf.all.accept_redirects=0 >/etc/sysctl.d/95-site.conf",
        systems=BOTH,
        always=ARE_APART,
        while_prepared=f"""
        for verb in start reload restart stop; do systemctl $verb nftables; sleep 1; misses office 10.2.0.2; done
        {TWO_GUESTS}{GUESTS_MEET}
        reaches one 10.2.0.2; reaches office 10.3.0.2
        ip link delete br0
        """,
        after_undo=FORWARDING_IS_OFF + "grep -qx 0 /proc/sys/net/ipv4/conf/all/accept_redirects",
    ),
    Case(
        "routing: a network on a bridge with virtual machines, and a later one on top of another",
        at_each_boot(f"{GUESTS_IN_THE_OFFICE}network trading trade0 10.2.0"),
        always=f"{GUESTS_MEET}reaches office 10.3.0.2; misses office 10.2.0.2",
        while_prepared="""
        ip link add later link trade0 up type macvlan; ip address add 10.4.0.1/24 dev later
        on trading ip address add 10.4.0.2/24 dev eth0; on trading ip route add 10.3.0.0/24 via 10.4.0.1
        sleep 1; reaches trading 10.4.0.1; misses office 10.4.0.2
        ip link delete later
        """,
        after_undo=FORWARDING_IS_OFF,
    ),
    Case(
        "routing: two networks and Docker",
        at_each_boot(TWO_NETWORKS) + DOCKER,
        systems=BOTH,
        always=ARE_APART + CONTAINER_REACHES_OUT,
    ),
    Case(
        "routing: two networks, and Docker since the preparation",
        at_each_boot(TWO_NETWORKS) + "groupadd --system docker",
        systems=BOTH,
        earlier=prepared_by(),
        since=DOCKER,
        always=ARE_APART,
        while_prepared=CONTAINER_REACHES_OUT,
        undo_names=("Stays", "docker0"),
        after_undo=CONTAINER_REACHES_OUT,
    ),
    Case(
        "routing: the owner's router",
        at_each_boot(TWO_NETWORKS + "sysctl -w net.ipv4.ip_forward=1"),
        always="reaches office 10.2.0.2",
    ),
    Case(
        "routing: two networks and no rpcbind before 0.10.0",
        NO_NFS + at_each_boot(TWO_NETWORKS),
        names=("Check", "ip_forward=0", "rpcbind.socket"),
        systems=BOTH,
        earlier=prepared_by("0.10.0") + "reaches office 10.2.0.2",
        always=ARE_APART,
        after_undo=FORWARDING_IS_OFF,
    ),
)
_BRIDGES = (
    Case(
        "a bridge under firewalld",
        f"{at_each_boot(GUESTS_IN_THE_OFFICE)}{firewalld()}\n{WITHOUT_BR_NETFILTER}",
        REFUSED,
        ("bridge br0",),
        BOTH,
        always=GUESTS_MEET,
    ),
    Case(
        "a bridge under nftables' policy drop",
        f"""{at_each_boot(GUESTS_IN_THE_OFFICE)}{WITHOUT_BR_NETFILTER}
        echo 'table inet lab {{ chain pass {{ type filter hook forward priority 0; policy drop; }}; }}' \
            >>/etc/nftables.conf
        nft -f /etc/nftables.conf
        echo 'nft -f /etc/nftables.conf' >>/etc/owners-network
        """,
        REFUSED,
        ("bridge br0",),
        BOTH,
        after_remedy="{ echo flush ruleset; nft list ruleset; } >/etc/nftables.conf",
        keeps_warning=True,
        always=GUESTS_MEET,
    ),
    Case(
        "a bridge under a last rule of iptables that rejects",
        at_each_boot(f"{GUESTS_IN_THE_OFFICE}iptables -A FORWARD -j REJECT") + WITHOUT_BR_NETFILTER,
        REFUSED,
        ("bridge br0",),
        BOTH,
        after_remedy="iptables --list-rules | sed -n '/br0/ s/^-A/iptables -I/p' >>/etc/owners-network",
        keeps_warning=True,
        always=GUESTS_MEET,
    ),
    Case(
        "a bridge that ufw admits",
        f"{at_each_boot(GUESTS_IN_THE_OFFICE)}{UFW}ufw route allow in on br0 out on br0{WITHOUT_BR_NETFILTER}",
        always=GUESTS_MEET,
    ),
)
_CONTAINERD = (
    Case(
        "NVIDIA's drop-in for containerd 1",
        FULL_DEFAULTS + nvidia_drop_in("io.containerd.grpc.v1.cri"),
        REFUSED,
        ("runtimes.nvidia", "SystemdCgroup is false", f"In {DROP_IN}"),
        BOTH,
    ),
    Case(
        "NVIDIA's drop-in for containerd 2",
        CONTAINERD_2 + FULL_DEFAULTS + nvidia_drop_in("io.containerd.cri.v1.runtime"),
        REFUSED,
        ("runtimes.nvidia", "SystemdCgroup is false", f"In {DROP_IN}"),
    ),
    Case("another root in a full file of containerd 1", FULL_DEFAULTS + OWN_ROOT, REFUSED, (": root",), (DEBIAN_12,)),
    Case("another root in a full file of containerd 2", CONTAINERD_2 + FULL_DEFAULTS + OWN_ROOT, REFUSED, (": root",)),
    Case("another root in Docker's file", DOCKERS_FILE + OWN_ROOT, REFUSED, (": root", "disabled_plugins"), BOTH),
    Case("another root in Debian's file, with containerd 2", CONTAINERD_2 + OWN_ROOT, REFUSED, ("/usr/lib/cni",)),
    Case("containerd is masked", "systemctl mask containerd", REFUSED, ("unmask",)),
    Case(
        "an edit that containerd has not read",
        f"{FULL_DEFAULTS}sed -i -e '/SystemdCgroup/ s/false/true/' -e 's,/usr/lib/cni,/opt/cni/bin,' {CONFIG}",
        REFUSED,
        (CONFIG,),
    ),
)
_APT = (
    Case("a hold on a package that is not installed", held_away("nfs-common"), REFUSED, ("unhold nfs-common",), BOTH),
    Case("a hold on a dependency", held_away("rpcbind"), REFUSED, ("unhold rpcbind",), BOTH),
    Case("an expired key that a later version has renewed", setting=f"repository: {repository('ended')}", systems=BOTH),
    Case(
        "an expired key in a mirror of one version",
        ends=REFUSED,
        names=("Release.key has expired",),
        systems=BOTH,
        setting=f"repository: {repository('stale')}",
        remedy_setting="repository_key: file:/mnt/supplies/renewed.key",
    ),
    Case(
        "a signature that apt rejects",
        ends=REFUSED,
        names=("rejects the signature",),
        systems=BOTH,
        setting=f"repository: {repository('weak')}",
        remedy_setting=f"repository: {repository('current')}",
    ),
    Case(
        "the owner's entry with an expired key",
        f"""
        cp {repository("ended").removeprefix("file:")}/Release.key /etc/apt/old.asc
        echo 'deb [signed-by=/etc/apt/old.asc] {repository("ended")}/ /' >>/etc/apt/sources.list
        """,
        setting=f"repository: {repository('ended')}",
    ),
    Case(
        "the owner's entry, disabled",
        f"""
        printf '%s\\n' 'Enabled: no' 'Types: deb' 'URIs: {repository("current")}/' 'Suites: /' \
            >/etc/apt/sources.list.d/kubernetes.sources
        """,
    ),
)
_UNDO = (
    Case(
        "logs and images in the kubelet's places",
        """
        mkdir -p /var/log/containers/nginx /var/log/pods/web_db_1
        echo mine | tee /var/log/containers/nginx/access.log /var/log/pods/web_db_1/0.log
        ctr --namespace k8s.io images import --no-unpack /mnt/programs/image.tar
        ctr --namespace k8s.io images tag localhost/busybox:test localhost/mine:1
        ctr --namespace k8s.io images remove localhost/busybox:test
        """,
    ),
    Case(
        "a disk for the kubelet",
        before_undo="mount -t tmpfs disk /var/lib/kubelet",
        undo_names=("/var/lib/kubelet",),
        stays=("/var/lib/kubelet",),
    ),
    Case(
        "a session that the cluster has left open",
        before_undo="""
        systemd-run ssh -N -F none -i /mnt/checkout/cluster-key -o UserKnownHostsFile=/dev/null \
            -o StrictHostKeyChecking=no lending@127.0.0.1
        """,
        undo_names=("Refused", "pkill"),
    ),
    Case(
        "a container with the user id of lending",
        DOCKER,
        before_undo="docker run --detach --user $(id -u lending) --name database localhost/busybox:test sleep 100000",
    ),
)
_RELEASES = (
    *(
        Case(
            f"an older kubelet and firewalld, prepared by {release}",
            firewalld(),
            earlier=prepared_by(release, minor=EARLIER_MINOR),
            names=("kubelet=",),
            systems=BOTH,
            stays=("image",) if release == "0.9.0" else (),
        )
        for release in PREPARING_RELEASES
    ),
    Case(
        "a home of 0.9.0 in a shared /home",
        SHARED_HOME,
        earlier=prepared_by("0.9.0"),
        undo_names=("/home/lending",),
        stays=("/home/lending", "image"),
    ),
    Case(
        "a home of 0.9.0 that another server has taken",
        SHARED_HOME,
        earlier=prepared_by("0.9.0") + "chown -R 12345 /home/lending",
        stays=("/home/lending", "image"),
    ),
    Case(
        "a home of 0.9.0 that another server's undo has removed",
        SHARED_HOME,
        earlier=prepared_by("0.9.0") + "rm -r /home/lending",
        stays=("image",),
    ),
)

CASES = (*_PLAIN, *_LOGINS, *_NETWORKS, *_FORWARDING, *_BRIDGES, *_CONTAINERD, *_APT, *_UNDO, *_RELEASES)
