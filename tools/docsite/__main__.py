"""``./dev docs``: builds the site into ``site/``, and serves it on request."""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
from collections.abc import Mapping
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import yaml

from .content import ROOT, BrokenLink, site_content
from .navigation import joined_index, llms_txt, read_navigation, site_tabs

_HERE = Path(__file__).parent
_WORK = ROOT / ".cache" / "docs"
_SITE = ROOT / "site"


def main() -> int:
    """Run the command. Exit codes: 0 built, 1 a link is broken or the build failed."""
    parser = argparse.ArgumentParser(prog="./dev docs", description="Builds the documentation into site/.")
    parser.add_argument(
        "--serve", nargs="?", const=8000, type=int, metavar="PORT", help="then serve it (default: 8000)"
    )
    port = parser.parse_args().serve
    try:
        _build(_install_zensical())
        print("The site is in site/." + (" Read it with ./dev docs --serve" if port is None else ""))
        if port is not None:
            with ThreadingHTTPServer(("127.0.0.1", port), partial(SimpleHTTPRequestHandler, directory=_SITE)) as server:
                print(f"Serving http://127.0.0.1:{server.server_port}/ until Ctrl-C", flush=True)
                server.serve_forever()
    except (BrokenLink, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def _install_zensical() -> Path:
    """Install the locked generator into an environment of its own, unless it is there."""
    venv, lock = _WORK / "venv", ROOT / "requirements" / "docs.txt"
    installed = venv / lock.name
    if not installed.exists() or installed.read_bytes() != lock.read_bytes():
        print("Installing the site generator ...", flush=True)
        subprocess.run([sys.executable, "-m", "venv", "--clear", "--without-pip", venv], check=True)
        pip = [sys.executable, "-m", "pip", "--python", str(venv), "--quiet", "--disable-pip-version-check"]
        subprocess.run(
            [*pip, "install", "--no-deps", "--require-hashes", "--only-binary=:all:", "-r", lock], check=True
        )
        shutil.copy(lock, installed)
    return venv / "bin" / "zensical"


def _build(zensical: Path) -> None:
    content = site_content()
    index = joined_index(content["index.md"].decode(), content["develop/index.md"].decode())
    sections = read_navigation(index)
    settings = (_HERE / "site.yaml").read_text() + yaml.safe_dump({"nav": site_tabs(index)})

    project = _WORK / "project"
    shutil.rmtree(project, ignore_errors=True)
    _write(project / "docs", content | {"site.css": (_HERE / "site.css").read_bytes()})
    (project / "mkdocs.yml").write_text(settings)
    # Strict: a link to a page or an anchor that does not exist fails the build.
    subprocess.run([zensical, "build", "--strict"], cwd=project, check=True)

    everything = b"\n\n".join(content[each.path] for entries in sections.values() for each in entries)
    _write(project / "site", content | {"llms.txt": llms_txt(index).encode(), "llms-full.txt": everything})
    shutil.rmtree(_SITE, ignore_errors=True)
    shutil.move(project / "site", _SITE)


def _write(folder: Path, files: Mapping[str, bytes]) -> None:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


if __name__ == "__main__":
    sys.exit(main())
