"""The names and the embedded schemas of models."""

from __future__ import annotations

import pytest
from kubernetes_asyncio.client import V1DeviceConstraint, V1PodSpec
from pydantic import Field

from fivespot.providers.sdk import ApiModel
from fivespot.runtime import InvalidError, Key, Resource
from fivespot.runtime.crd import CrdVersion, crd
from fivespot.runtime.models import CustomResource, Embedded, Model

POOLS = Resource("example.com", "v1", "pools", "Pool")


@pytest.mark.parametrize("base", [Model, ApiModel])
def test_a_capital_after_a_digit_is_warned_of_once_and_stays(base) -> None:
    with pytest.warns(UserWarning, match='alias="e2eTests"') as caught:

        class Odd(base):
            e2e_tests: bool

    class Plain(Odd):
        s3_bucket: str
        i18n: str = Field(alias="i18n")

    assert [each.filename for each in caught] == [__file__]
    assert [field.alias for field in Plain.model_fields.values()] == ["e2ETests", "s3Bucket", "i18n"]


class Pool(CustomResource):
    pod: Embedded[V1PodSpec]
    constraint: Embedded[V1DeviceConstraint] | None = None


async def test_an_embedded_type_takes_the_numbers_and_quantities_that_go_can_read(fivespot_cluster) -> None:
    async def apply(container, **pod):
        body = {"pod": {"containers": [{"name": "c", **container}], **pod}, "constraint": {"requests": ["gpu"]}}
        await fivespot_cluster.client.apply(POOLS, Key("default", "a"), body)

    await fivespot_cluster.install(
        crd(group=POOLS.group, kind="Pool", plural="pools", versions=[CrdVersion("v1", Pool)])
    )
    for amount in (2, "250m", "1.5Gi", "1e3", ".5", "+4k"):
        await apply({"resources": {"requests": {"a": amount}}}, activeDeadlineSeconds=2**40)
    for wrong in (
        *({"resources": {"requests": {"a": amount}}} for amount in ("2gb", "", "1,5", "Mi")),
        {"ports": [{"containerPort": 2**31}]},
        {"livenessProbe": {"tcpSocket": {"port": 2**33}}},
    ):
        with pytest.raises(InvalidError):
            await apply(wrong)
