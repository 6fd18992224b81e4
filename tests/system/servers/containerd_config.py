"""A stand-in for `containerd config default|dump` of release 2.3, with a few of its settings. It is run as a script."""

import json
import os
import sys
import tomllib
from pathlib import Path

ROOT = Path(os.environ.get("FIVESPOT_HOST_ROOT", "/nonexistent"))
RUNTIME = "io.containerd.cri.v1.runtime"
# This line is always printed, but only one in a file has an effect.
IMPORTS = ["/etc/containerd/conf.d/*.toml"]


def defaults():
    runc = {"runtime_type": "io.containerd.runc.v2", "options": {"BinaryName": "", "SystemdCgroup": False}}
    runtime = {
        "containerd": {"default_runtime_name": "runc", "runtimes": {"runc": runc}},
        "cni": {"bin_dirs": ["/opt/cni/bin"], "conf_dir": "/etc/cni/net.d"},
    }
    plugins = {RUNTIME: runtime, "io.containerd.internal.v1.opt": {"path": "/opt/containerd"}}
    return {"version": 4, "root": "/var/lib/containerd", "disabled_plugins": [], "imports": IMPORTS, "plugins": plugins}


def migrated(file):
    plugins = file.get("plugins", {})
    if file.get("version", 1) < 3 and (cri := plugins.pop("io.containerd.grpc.v1.cri", None)):
        if "bin_dir" in cri.get("cni", {}):
            cri["cni"]["bin_dirs"] = [cri["cni"].pop("bin_dir")]
        plugins[RUNTIME] = cri
    return {key: value for key, value in file.items() if key in {"root", "disabled_plugins", "plugins"}}


def merge(into, table):
    for key, value in table.items():
        if isinstance(value, dict):
            merge(into.setdefault(key, {}), value)
        else:
            into[key] = into[key] + value if key == "disabled_plugins" else value


def in_effect():
    settings, path = defaults(), ROOT / "etc/containerd/config.toml"
    main = tomllib.loads(path.read_text()) if path.exists() else {}
    imported = [each for pattern in main.get("imports", ()) for each in sorted(ROOT.glob(pattern.lstrip("/")))]
    for file in (main, *(tomllib.loads(each.read_text()) for each in imported)):
        if file.get("version", 0) > main.get("version", 4):
            sys.exit("containerd: drop-in config version higher than root config version")
        merge(settings, migrated(file))
    return settings


def lines(table, path=()):
    yield from (f"{key} = {json.dumps(value)}" for key, value in table.items() if not isinstance(value, dict))
    for key, value in table.items():
        if isinstance(value, dict):
            inner = (*path, f"'{key}'" if "." in key else key)
            yield f"[{'.'.join(inner)}]"
            yield from lines(value, inner)


if __name__ == "__main__":
    sys.stdout.writelines(f"{line}\n" for line in lines(defaults() if sys.argv[2] == "default" else in_effect()))
