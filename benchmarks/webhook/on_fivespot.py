"""The webhook of ``./dev bench webhook`` on fivespot.runtime. Arguments: port, folder of the certificate."""

from __future__ import annotations

import sys
from functools import partial

from fivespot.runtime import run
from fivespot.runtime.models import CustomResource
from fivespot.runtime.resources import CONFIG_MAPS
from fivespot.runtime.webhooks import AdmissionRequest, Webhooks

WEBHOOKS = Webhooks("peers.example.com")


class ConfigMap(CustomResource):
    data: dict[str, str]


@WEBHOOKS.validate(CONFIG_MAPS, ConfigMap)
def validate(config: ConfigMap, request: AdmissionRequest[ConfigMap]) -> None:
    if "owner" not in config.data:
        raise ValueError("data.owner is required")


if __name__ == "__main__":
    run(partial(WEBHOOKS.serve, address="127.0.0.1", port=int(sys.argv[1]), cert_dir=sys.argv[2]), name="peer")
