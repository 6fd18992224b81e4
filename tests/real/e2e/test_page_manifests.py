"""The real API server accepts the manifests of all pages, with strict validation and the admission policies."""

from __future__ import annotations

import json

from support.doc_commands import PAGES
from support.doc_pages import manifests_of
from support.environment import Environment


def test_every_manifest_is_accepted_or_belongs_to_a_tested_page(environment: Environment) -> None:
    kubectl, namespace = environment.plane.kubectl, environment.namespace("pages", cluster=None)
    rows = (line.split() for line in kubectl("api-resources", "--no-headers").splitlines())
    served = {(row[-3], row[-1]) for row in rows}
    manifests, unchecked = [], []
    for page in PAGES:
        for obj in manifests_of(page):
            if (obj["apiVersion"], obj["kind"]) in served:
                obj["metadata"].pop("namespace", None)
                manifests.append(obj)
            elif "<!-- tested by: " not in page.read_text():
                unchecked.append(f"{page.name}: {obj['kind']}")
    assert not unchecked, "test the page, or put <!-- not run: WHY --> above the block"
    assert len(manifests) > 25
    body = json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})
    kubectl("apply", "--server-side", "--force-conflicts", "--dry-run=server", "-n", namespace, "-f", "-", stdin=body)
