"""Lends the servers of the fixture ``lab``, and asks ``why`` about them."""

from datetime import timedelta

from fivespot.runtime.objects import rfc3339_micro
from fivespot.runtime.resources import LEASES


def why(lab, name="lab-1"):
    return lab.rig.json(f"why {name}")


def reasons(answer):
    return [problem["reason"] for problem in answer["health"]["problems"]]


def codes(answer):
    return [remedy["code"] for remedy in answer["remedies"]]


def lent(lab, *scripts):
    lab.until(1, "18:59")
    lab.lend(*scripts or [{}])
    lab.until(1, "19:05")


def leave_lease(lab, key, age=timedelta(), duration=15):
    """Write a Lease that nobody renews, by a holder whose clock is ``age`` behind."""

    async def write():
        await lab.rig.cluster.namespace(key.namespace)
        renewed = rfc3339_micro(lab.rig.cluster.clock.now() - age)
        spec = {"holderIdentity": "gone", "renewTime": renewed, "leaseDurationSeconds": duration}
        await lab.rig.client.create(LEASES, {"metadata": key._asdict(), "spec": spec})

    lab.rig.do(write())
