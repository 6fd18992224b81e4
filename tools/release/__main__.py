"""The commands behind ``./dev manifests`` and ``./dev image``."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from . import chart, image
from .programs import FLUX, HELM, REPOSITORY, ReleaseError, say


def _manifests(_: argparse.Namespace) -> None:
    for path in chart.update():
        say(f"updated {path.relative_to(REPOSITORY)}")


def _helm(_: argparse.Namespace) -> None:
    print(HELM.find())


def _flux(_: argparse.Namespace) -> None:
    print(FLUX.find())


def _image(arguments: argparse.Namespace) -> None:
    for architecture in arguments.arch or [image.native_architecture()]:
        folder = arguments.output.resolve() / architecture
        built = image.build(folder, architecture=architecture, base=arguments.base, cached=not arguments.no_cache)
        print(f"image   oci:{built.layout}\ndigest  {built.digest}\nsize    {built.size / 1e6:.1f} MB compressed")
        sboms = image.write_sboms(built)
        for path in sboms:
            print(f"SBOM    {path}")
        print(image.scan(sboms[0]) if arguments.scan else "not scanned for vulnerabilities; pass --scan")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("./dev")
    commands = parser.add_subparsers(required=True)
    commands.add_parser("manifests", help="write the generated files of manifests/").set_defaults(run=_manifests)
    commands.add_parser("helm", help="print the path of helm, installing it if needed").set_defaults(run=_helm)
    commands.add_parser("flux", help="print the path of flux, installing it if needed").set_defaults(run=_flux)
    build = commands.add_parser(
        "image",
        description="Build the Containerfile with buildah, and write an OCI layout and two SBOMs to OUTPUT/ARCH.",
        epilog="Exit code: 0 built, 1 the build or the scan failed, 2 wrong arguments.",
    )
    build.add_argument("--arch", action="append", choices=("amd64", "arm64"), help="may be repeated (this machine's)")
    build.add_argument("--base", metavar="IMAGE", help="a Debian 13 image to build on (one made from Debian packages)")
    build.add_argument("--output", type=Path, default=REPOSITORY / "dist" / "image", help="a folder (dist/image)")
    build.add_argument("--no-cache", action="store_true", help="repeat every step, which picks up Debian's updates")
    build.add_argument("--scan", action="store_true", help="fail on fixable vulnerabilities of high severity (grype)")
    build.set_defaults(run=_image)
    return parser


def main() -> int:
    """Run a command and return its exit code."""
    arguments = _parser().parse_args()
    try:
        arguments.run(arguments)
    except ReleaseError as error:
        say(f"error: {error}")
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
