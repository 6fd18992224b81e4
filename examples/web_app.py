"""An operator that runs a Deployment and a Service for each WebApp, which `kubectl scale` can scale."""

from typing import Annotated

from kubernetes_asyncio.client import V1Deployment
from pydantic import Field

from fivespot.operator import (
    DEPLOYMENTS,
    SERVICES,
    Condition,
    CrdVersion,
    CustomResource,
    Model,
    Operator,
    ReconcileContext,
    Resource,
    Scale,
    Status,
    controller_for,
    crd,
)


class WebAppSpec(Model):
    image: str
    replicas: Annotated[int, Field(ge=0)] = 1
    port: Annotated[int, Field(ge=1, le=65535)] = 8080


class WebAppStatus(Status):
    replicas: int = 0


class WebApp(CustomResource):
    """A web server behind a Service."""

    spec: WebAppSpec
    status: WebAppStatus = WebAppStatus()


WEB_APPS = Resource("example.com", "v1", "webapps", "WebApp")
VERSIONS = [CrdVersion("v1", WebApp, scale=Scale())]
DEFINITION = crd(group=WEB_APPS.group, kind=WEB_APPS.kind, plural=WEB_APPS.plural, versions=VERSIONS)


async def reconcile(app: WebApp, context: ReconcileContext) -> WebAppStatus:
    labels = {"example.com/web-app": app.metadata.name}
    container = {"name": "web", "image": app.spec.image, "ports": [{"containerPort": app.spec.port}]}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    workload = {"replicas": app.spec.replicas, "selector": {"matchLabels": labels}, "template": pod}
    deployment = (await context.apply(DEPLOYMENTS, {"spec": workload})).read(V1Deployment)
    await context.apply(SERVICES, {"spec": {"selector": labels, "ports": [{"port": 80, "targetPort": app.spec.port}]}})

    status = WebAppStatus(replicas=deployment.status.replicas or 0)
    available = deployment.status.available_replicas or 0
    if available < app.spec.replicas:
        status.conditions = [Condition("Ready", "False", "Starting", f"{available} of {app.spec.replicas} available")]
    return status


CONTROLLER = controller_for(WEB_APPS, WebApp, reconcile, owns=[DEPLOYMENTS, SERVICES])
OPERATOR = Operator("web-app-operator", controllers=[CONTROLLER], definitions=[DEFINITION])

if __name__ == "__main__":
    OPERATOR.main()
