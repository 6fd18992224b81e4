"""Does what ``why`` advises, as a person would who trusts it, and nothing else."""

from __future__ import annotations

from fivespot.views.explanation.brief import brief

from .truth_plan import (
    CLUSTER_API_DOWN,
    COPY,
    HOST,
    MANAGER_DOWN,
    MINUTE,
    OF_SERVER,
    PROVIDER_DOWN,
    REQUESTS_FAIL,
    Event,
)
from .truth_views import why

_LEADS_TO = {
    "CheckManager": (MANAGER_DOWN, PROVIDER_DOWN),
    "CheckAPIServer": (REQUESTS_FAIL,),
    "ExplainSchedule": (PROVIDER_DOWN,),
    "CheckClusterAPI": (CLUSTER_API_DOWN,),
    **dict.fromkeys(("CheckServer", "DescribeMachine", "DescribeChild", "RepairChild", "RepairStart"), OF_SERVER),
    "ConfirmHandback": OF_SERVER,
    **dict.fromkeys(("Release", "EditSpec", "LongerReclaim", "KillSwitch", "ListEvents"), ()),
}
"""For each remedy, the outages that its command or advice makes a person find and end."""


async def advice_on(site, host):
    """Return the remedies that a user who asks about a host is finally given; none if there is nothing to do."""
    if host not in await site.machine_names():
        return ()
    short = brief(await why(site.user, host))
    if (
        short.needed
        and short.remedies
        and short.remedies[0].code == "AskOperator"
        and not takes_back(site, short.remedies)
    ):
        short = brief(await why(site.operator, host))
    assert short.remedies or not short.needed, (
        f"{host} needs attention, and there is nothing to do: {short.headline_facts}"
    )
    return short.remedies if short.needed else ()


def takes_back(site, remedies):
    return site.story.takes_back and any(remedy.code == "TakeBack" for remedy in remedies)


async def follow(site, host, remedy):
    story, now = site.story, site.now
    if remedy.code == "ExplainMachine":
        sibling = COPY if host == HOST else HOST
        for advised in (await advice_on(site, sibling))[:1]:
            if advised.code != remedy.code:
                await follow(site, sibling, advised)
        return
    assert remedy.code in _LEADS_TO, f"nobody knows how to follow {remedy}"
    if story.outage is not None and story.outage.is_on(now) and story.outage.what in _LEADS_TO[remedy.code]:
        await site.start(story.outage.what)
        story.end(story.outage.what, now)
    if remedy.code == "Release":
        await site.hold(None)
        story.end("hold", now)
    elif remedy.code == "EditSpec":
        await site.list_hosts([each for each in site.hosts if each != COPY])
        story.end("duplicate", now)
    elif remedy.code == "LongerReclaim" and HOST in await site.machine_names():
        story.acts.append(reclaim := Event(now, "reclaim now", now, now + 60 * MINUTE))
        await site.act(reclaim)
    elif remedy.code == "ConfirmHandback":
        site.server(host).clean_up()
        await site.confirm(host, remedy.command.rpartition(" ")[2])
