"""The webhook of ``./dev bench webhook`` on kopf. Arguments: port, folder of the certificate."""

from __future__ import annotations

import sys
from typing import Any

import kopf


async def configure(settings: Any, **_: Any) -> None:
    files = {"certfile": f"{sys.argv[2]}/tls.crt", "pkeyfile": f"{sys.argv[2]}/tls.key"}
    settings.admission.server = kopf.WebhookServer(addr="127.0.0.1", port=int(sys.argv[1]), **files)
    settings.posting.enabled = False


async def validate(body: Any, **_: Any) -> None:
    if "owner" not in body["data"]:
        raise kopf.AdmissionError("data.owner is required")


if __name__ == "__main__":
    kopf.on.startup()(configure)
    kopf.on.validate("v1", "configmaps", id="validate--v1-configmap")(validate)
    kopf.run(standalone=True, clusterwide=True)
