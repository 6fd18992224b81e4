"""The page watches a bounded number of the API groups that users name."""

import asyncio

from fivespot.api.names import PROVIDER_GROUP
from fivespot.runtime import GroupKind, KindUnknown
from fivespot.ui.definitions import Definitions


async def test_the_groups_that_were_not_asked_for_longest_are_released(fivespot_cluster):
    groups = [f"g{number}.example.com" for number in range(100)]
    async with fivespot_cluster.manager() as running:
        context = running.manager.context
        definitions = Definitions(context.cache, context.client, discover=False)
        definitions.in_group(PROVIDER_GROUP)
        for group in groups:
            definitions.lookup(GroupKind(group, "Host"))
            definitions.in_group(groups[0])
        await asyncio.sleep(5)
        kinds = context.cache.kinds
        watched = [each for each in (PROVIDER_GROUP, *groups) if not isinstance(kinds.in_group(each), KindUnknown)]
    assert watched == [PROVIDER_GROUP, groups[0], *groups[-31:]]
