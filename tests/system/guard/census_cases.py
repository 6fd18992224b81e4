"""Draws a server, the owner's things on it, and a night.

The shell texts here use three variables: ``$home`` is the distribution's own folder, ``$root`` the kubelet's, and
``$certs`` has the kubelet's certificates.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from random import Random

KUBEADM, K0S = "kubeadm", "k0s"
SECRET = "volumes/kubernetes.io~secret/db"
RAM_DISK = "/data/local/ram"
CSI_FOLDER, LINKED_CONFIGURATION = "empty folder for CSI", "linked kubeadm-flags.env"


class Night(StrEnum):
    ORDINARY = "ordinary"
    KILL_SWITCH = "kill switch"
    BUSY_VOLUME = "busy volume"
    POWER_CUT = "power cut"
    """At a step of the join or of the clean-up, or else while Pods run."""
    FAILED_JOIN = "failed join"
    BROKEN_OFF = "kill switch during the join"
    OWNERS_NODE = "the owner sets up a node after a failed join"
    REFUSED = "the server is a node of the owner's already"


STEPS = {
    KUBEADM: ("preflight", "bootstrap-file", "authority", "configuration", "kubelet", "certificate"),
    K0S: ("installed", "bootstrap-file", "certificate", "runtime"),
}
"""Where the stand-ins can fail or hang. So can the spec's own commands, at "before" and "afterwards"."""

_FILES = (
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/scheduler.conf",
    "/etc/kubernetes/pki/office.key",
    "/etc/kubernetes/pki/etcd/ca.crt",
    "/etc/kubernetes/manifests/draft.txt",
    "/etc/k0s/k0s.yaml",
    "/etc/k0s/containerd.d/gpu.toml",
    "/etc/cni/net.d/87-podman.conflist",
    "/var/lib/cni/networks/podman/last_reserved_ip.0",
    "/var/lib/etcd/member/snap/db",
    "/var/lib/kubelet/config.json",
    "/var/lib/kubelet/device-plugins/notes.txt",
    "/var/log/pods/notes.txt",
    "/var/log/containers/mine.log",
    "$home/notes.txt",
    "$home/bin/tool",
    "$home/images/bundle.tar",
    "$root/notes.txt",
    "$root/thesis_state",
    "$root/seccomp/profile.json",
    "$root/checkpoints/model.pt",
    "$root/pods/peas/harvest.csv",
    "$root/plugins/editor/init.lua",
    "$root/plugins_registry/index.json",
    "$certs/office.pem",
)
_OLD_FILES = (
    "/var/lib/kubelet/config.yaml",
    "/etc/k0s/containerd.toml",
    "/etc/cni/net.d/10-calico.conflist",
    "/var/log/pods/lab_old_7d1f3a52-0b6e-4c1d-9a77-5e2f8c3b4d60/main/0.log",
    "$root/cpu_manager_state",
    "$certs/kubelet.key",
)
"""These have names that a join or a Pod could use too, so only their age shows whose they are."""
_ONLY_BEFORE = (*_OLD_FILES, CSI_FOLDER, LINKED_CONFIGURATION)

ON_DISK = {
    **{path: f'put "{path}" "# of the owner"' for path in (*_FILES, *_OLD_FILES)},
    "link": 'mkdir -p "$root"; ln -s /srv/share "$root/share"',
    CSI_FOLDER: 'mkdir -p "$root/plugins/kubernetes.io/csi"',
    LINKED_CONFIGURATION: """put /srv/kubelet.env "# of the owner"; mkdir -p /var/lib/kubelet
        ln -s /srv/kubelet.env /var/lib/kubelet/kubeadm-flags.env""",
    "users": "for name in etcd kube-apiserver; do echo $name:x:998:998::/:/bin/false; done >>/etc/passwd",
}
UNTIL_BOOT = {
    "RAM disk": f"mkdir -p {RAM_DISK}; mount -n -t tmpfs ram {RAM_DISK}; put {RAM_DISK}/notes",
    "mount": 'mkdir -p "$root/scratch"; mount -n -t tmpfs scratch "$root/scratch"; put "$root/scratch/notes"',
    "mounted share": 'mkdir -p "$home/results"; mount -n --bind /dev/disks/share "$home/results"',
    "file in /run": "put /run/k0s/notes.txt",
    "network namespace": ": >/run/netns/lab; unshare --net=/run/netns/lab true",
    "bridge": "ip link add virbr0 up type bridge; ip address add 192.168.122.1/24 dev virbr0",
    "iptables": "iptables -t nat -N LIBVIRT_PRT; iptables -t nat -A INPUT -j LIBVIRT_PRT",
    "nftables": "nft 'table inet mine { chain input { tcp dport 23 drop; }; }'",
}
"""The owner's things. Those that were there before the join come back at each boot."""

VOLUMES = {
    "secret": f'volume -t tmpfs tmpfs "$pod/{SECRET}"; put "$pod/{SECRET}/password"',
    "empty folder": """empty=$pod/volumes/kubernetes.io~empty-dir/tmp
        put "$empty/out"; ln -s /srv/share "$empty/in" """,
    "nfs": 'volume --bind /dev/disks/share "$pod/volumes/kubernetes.io~nfs/results"',
    "local": 'volume --bind /data/local "$pod/volumes/kubernetes.io~local-volume/data"',
    "recursive": 'volume --rbind /data/local "$pod/volumes/kubernetes.io~csi/local/mount"',
    "csi": """staged=$root/plugins/kubernetes.io/csi/disk.example.com/5e2f8c3b
        volume --bind /dev/disks/share "$staged/globalmount"; put "$staged/vol_data.json"
        volume --bind "$staged/globalmount" "$pod/volumes/kubernetes.io~csi/pv/mount" """,
    "one file": """put "$pod/volume-subpaths/data/main/0"
        mount -n --bind /data/local/input.csv "$pod/volume-subpaths/data/main/0" """,
}
"""What the kubelet sets up in the folder ``$pod``."""

_PLACES = ("$home", "/etc/kubernetes", "/var/log/pods", "$root/pods", "$root/plugins", "$certs")
MOVED_BY_SERVER = ("/etc/default/kubelet", "drop-in")
_MOVES = {KUBEADM: ("spec", *MOVED_BY_SERVER), K0S: ("--kubelet-root-dir", "--kubelet-extra-args")}


@dataclass(frozen=True)
class Case:
    """The defaults are a plain server and an ordinary night."""

    distribution: str = KUBEADM
    guarded: bool = False
    places: Mapping[str, str] = field(default_factory=dict)
    """Folders that are a "link" to a larger disk, a "bind" mount of a folder there, or a "disk" of their own."""
    moved_by: str = ""
    """What gives the kubelet the folder ``moved_to``."""
    moved_to: str = "/data/kubelet"
    moves_certificates: bool = False
    data_dir: str = "/var/lib/k0s"
    private: str = ""
    """A mount that does not propagate."""
    before: tuple[str, ...] = ()
    at_night: tuple[str, ...] = ()
    volumes: tuple[str, ...] = ("secret",)
    """Those of the Pod that still runs at the end."""
    night: Night = Night.ORDINARY
    step: str = ""
    taken_back: bool = False
    """The owner runs the guard's ``take-back`` before the clean-up."""
    missed: bool = False
    """The provider misses the clean-up, so the next join comes first."""

    @property
    def home(self) -> str:
        return self.data_dir if self.distribution == K0S else "/var/lib/kubelet"

    @property
    def root(self) -> str:
        if self.moved_by:
            return self.moved_to
        return f"{self.home}/kubelet" if self.distribution == K0S else self.home

    @property
    def certs(self) -> str:
        if self.moves_certificates:
            return "/etc/ssl/private"
        if self.distribution == KUBEADM:
            return "/var/lib/kubelet/pki"
        return f"{self.root}/pki" if self.moved_by == "--kubelet-root-dir" else f"{self.home}/kubelet/pki"

    @property
    def kubelet_flags(self) -> dict[str, str]:
        """The flags that ``moved_by`` passes to the kubelet itself."""
        if self.moved_by in ("", "--kubelet-root-dir"):
            return {}
        return {"root-dir": self.root} | ({"cert-dir": self.certs} if self.moves_certificates else {})


def draw(seed: int) -> Case:
    random = Random(seed)

    def chance(probability: float) -> bool:
        return random.random() < probability

    def some(names: Iterable[str], probability: float) -> tuple[str, ...]:
        return tuple(name for name in names if chance(probability))

    distribution = KUBEADM if chance(0.6) else K0S
    night = random.choices(list(Night), weights=(3, 5, 3, 5, 4, 3, 3, 1))[0]
    places = {place: random.choice(("link", "bind")) for place in some(_PLACES, 0.25)}
    if chance(0.1):
        places = {"$home": "disk"} | {place: kind for place, kind in places.items() if place != "$home"}
    moved_by = random.choice(_MOVES[distribution]) if chance(0.5) else ""
    moved_to = random.choice(("/data/kubelet", "/data", "/var/lib/kubelet" if distribution == K0S else "/srv/k"))
    data_dir = "/data/k0s" if distribution == K0S and chance(0.25) else Case.data_dir
    # The manager gives the guard to no spec that moves a folder, except to this one place.
    is_standard = (moved_by, moved_to) == ("--kubelet-root-dir", "/var/lib/kubelet")
    may_have_guard = data_dir == Case.data_dir and (moved_by in ("", *MOVED_BY_SERVER) or is_standard)
    guarded = may_have_guard and chance(0.45)
    things = [*ON_DISK, *UNTIL_BOOT]
    before = some(things, random.choice((0.05, 0.3)))
    at_night = some((each for each in things if each not in (*before, *_ONLY_BEFORE)), random.choice((0, 0.2, 0.5)))
    steps = ("before", *STEPS[distribution], "afterwards")
    step = {
        Night.POWER_CUT: random.choice(("", "reset", random.choice(steps))),
        Night.FAILED_JOIN: random.choice(steps),
        Night.BROKEN_OFF: random.choice(steps),
        Night.OWNERS_NODE: random.choice(steps),
    }.get(night, "")
    has_guard = guarded and step != "before"
    taken_back = has_guard and night in (Night.KILL_SWITCH, Night.BUSY_VOLUME, Night.OWNERS_NODE) and chance(0.5)
    if moved_by in MOVED_BY_SERVER:
        # The owners' page has this exception: the kubelet overwrites the file before the script can know the folder.
        before = tuple(thing for thing in before if thing != "$root/cpu_manager_state")
        # And this one: after such a power cut the guard starts no kubelet, which alone could show the folder.
        if guarded and night == Night.POWER_CUT and step in ("kubelet", "certificate"):
            step = "afterwards"
    # The kubelet then mounts its folder onto itself. That mount has to stay if the owner or their node uses it.
    is_used = night in (Night.BUSY_VOLUME, Night.OWNERS_NODE)
    private = random.choice(("/", "/data")) if not is_used and chance(0.15) else ""
    if private:
        at_night = tuple(thing for thing in at_night if thing not in ("RAM disk", "mount", "mounted share"))
        # It also covers the owner's mounts in that folder. Even the kubelet then misses files, such as its key.
        places |= {place: "link" for place in places if place.startswith(("$root", "$certs"))}
    return Case(
        distribution=distribution,
        guarded=guarded,
        places=places,
        moved_by=moved_by,
        moved_to=moved_to,
        moves_certificates=moved_by == "spec" and chance(0.4),
        data_dir=data_dir,
        private=private,
        before=before,
        at_night=at_night,
        volumes=some(VOLUMES, 0.5) if night != Night.ORDINARY else Case.volumes,
        night=night,
        step=step,
        taken_back=taken_back,
        missed=night != Night.BROKEN_OFF and not taken_back and chance(0.2),
    )
