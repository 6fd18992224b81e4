"""An operator that starts a Job at set times, with two versions of its kind and webhooks."""

import re
from datetime import datetime, timedelta
from typing import Generic, TypeVar

from kubernetes_asyncio.client import V1Job, V1JobSpec

from fivespot.operator import (
    JOBS,
    AdmissionRequest,
    CrdVersion,
    CustomResource,
    Embedded,
    Key,
    Model,
    Operator,
    ReconcileContext,
    Resource,
    Status,
    Webhooks,
    controller_for,
    crd,
)


class Schedule(Model):
    """Times in UTC. Each field is `*`, `*/N`, or numbers with commas."""

    minute: str = "*"
    hour: str = "*"


When = TypeVar("When", str, Schedule)


class Spec(Model, Generic[When]):
    schedule: When
    """In v1 the minute and the hour as one text, such as `*/15 *`."""
    job: Embedded[V1JobSpec]
    history: int | None = None
    """How many finished Jobs to keep."""


class CronStatus(Status):
    active: int = 0
    last_schedule_time: datetime | None = None


class Cron(CustomResource, Generic[When]):
    spec: Spec[When]
    status: CronStatus = CronStatus()


CronJobV1 = Cron[str]
CronJob = Cron[Schedule]
V1, V2 = (Resource("batch.example.com", version, "cronjobs", "CronJob") for version in ("v1", "v2"))
WEBHOOKS = Webhooks(V2.qualified)
CONVERSION = WEBHOOKS.conversion(Key("cron-operator", "cron-operator"))
VERSIONS = [CrdVersion("v1", CronJobV1, storage=False), CrdVersion("v2", CronJob)]
DEFINITION = crd(group=V2.group, kind=V2.kind, plural=V2.plural, versions=VERSIONS, conversion=CONVERSION)


def values(field: str, limit: int) -> list[int]:
    if stepped := re.fullmatch(r"\*(?:/([1-9][0-9]?))?", field):
        return list(range(0, limit, int(stepped[1] or 1)))
    if not all(part.isdecimal() and int(part) < limit for part in field.split(",")):
        raise ValueError(f"spec.schedule: {field!r} is not *, */N or numbers below {limit}")
    return [int(part) for part in field.split(",")]


def times(schedule: Schedule) -> list[timedelta]:
    return [timedelta(hours=h, minutes=m) for h in values(schedule.hour, 24) for m in values(schedule.minute, 60)]


@WEBHOOKS.convert(V1, CronJobV1, to="v2")
def upgrade(cron: CronJobV1) -> CronJob:
    minute, _, hour = cron.spec.schedule.partition(" ")
    spec = Spec[Schedule](schedule=Schedule(minute=minute, hour=hour), job=cron.spec.job, history=cron.spec.history)
    return CronJob(spec=spec, status=cron.status)


@WEBHOOKS.convert(V2, CronJob, to="v1")
def downgrade(cron: CronJob) -> CronJobV1:
    schedule = f"{cron.spec.schedule.minute} {cron.spec.schedule.hour}"
    spec = Spec[str](schedule=schedule, job=cron.spec.job, history=cron.spec.history)
    return CronJobV1(spec=spec, status=cron.status)


@WEBHOOKS.mutate(V2, CronJob)
def default(cron: CronJob, request: AdmissionRequest[CronJob]) -> None:
    cron.spec.history = 3 if cron.spec.history is None else cron.spec.history


@WEBHOOKS.validate(V2, CronJob)
def validate(cron: CronJob, request: AdmissionRequest[CronJob]) -> None:
    if len(cron.metadata.name) > 52:
        raise ValueError("metadata.name: at most 52 characters, because the name of each Job adds 11")
    if len(times(cron.spec.schedule)) == 24 * 60:
        request.warnings.append("spec.schedule starts a Job every minute")


async def reconcile(cron: CronJob, context: ReconcileContext) -> CronStatus:
    midnight = context.now.replace(hour=0, minute=0, second=0, microsecond=0)
    starts = [midnight + timedelta(days=day) + time for day in (-1, 0, 1) for time in times(cron.spec.schedule)]
    due, last = max(start for start in starts if start <= context.now), cron.status.last_schedule_time
    if due > (last or cron.metadata.creation_timestamp or due):
        # The name follows from the time, so a run that is repeated starts no second Job.
        name, last = f"{cron.metadata.name}-{due:%y%m%d%H%M}", due
        if all(job.head.name != name for job in context.owned(JOBS)):
            await context.create(JOBS, {"metadata": {"name": name}, "spec": cron.spec.job})

    jobs = sorted(context.owned(JOBS), key=lambda job: job.head.name, reverse=True)
    finished = [job for job in jobs if has_ended(job.read(V1Job))]
    for job in finished[cron.spec.history or 0 :]:
        await context.client.delete(JOBS, job.key, uid=job.head.uid)
    context.requeue_after = (min(start for start in starts if start > context.now) - context.now).total_seconds()
    return CronStatus(active=len(jobs) - len(finished), last_schedule_time=last)


def has_ended(job: V1Job) -> bool:
    return any(each.type in {"Complete", "Failed"} and each.status == "True" for each in job.status.conditions or ())


CONTROLLER = controller_for(V2, CronJob, reconcile, owns=[JOBS])
RULES = [{"apiGroups": ["batch"], "resources": ["jobs"], "verbs": ["delete"]}]
OPERATOR = Operator("cron-operator", controllers=[CONTROLLER], definitions=[DEFINITION], webhooks=WEBHOOKS, rules=RULES)

if __name__ == "__main__":
    OPERATOR.main()
