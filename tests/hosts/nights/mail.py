"""The controller of the messages as it is shipped, with a real mail server for the owners."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from controlplane import ControlPlane
from harness import MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess
from support.inboxes import MailServer
from support.messages import SHIPPED

OWNER_DOMAIN = "example.com"

_NAME = "5spot-messages"


@contextmanager
def mail_to_owners(plane: ControlPlane) -> Iterator[MailServer]:
    plane.kubectl("apply", "--server-side", "--validate=false", "-k", str(MANIFESTS / "messages"))
    # The controller runs as a process; a host would try to pull the image of its Pods.
    plane.kubectl("scale", "deployment", _NAME, "--replicas=0", "--namespace", SYSTEM_NAMESPACE)
    destinations = plane.folder / "destinations"
    destinations.mkdir()
    [deployment] = (body for body in SHIPPED if body["kind"] == "Deployment")
    shipped_flags = deployment["spec"]["template"]["spec"]["containers"][0]["args"][1:]
    flags = [flag for flag in shipped_flags if flag != "--metrics-secure"]
    flags += [f"--message-destinations={destinations}", f"--owner-domains={OWNER_DOMAIN}"]
    with MailServer() as server:
        server.start()
        (destinations / "owners").write_text(server.url)
        with ManagerProcess(plane, *flags, account=_NAME, environment={"no_proxy": "*"}):
            yield server
