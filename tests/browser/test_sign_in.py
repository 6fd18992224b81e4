"""Owners sign in as the manual says: through nginx and oauth2-proxy, to a manager on the real API server."""

import tomllib
import uuid

import pytest
from playwright.sync_api import expect

from browser.front_door import EXAMPLE, PROXY_SETTINGS, front_door
from browser.oidc import running_issuer
from browser.pages import PHONE, press, server, violations
from controlplane.credentials import Credentials
from controlplane.debian import ProgramUnavailable, fetch_program
from fivespot.contract.reclaim import read_reclaims
from harness import ManagerProcess, install
from release.programs import OAUTH2_PROXY, ReleaseError
from support import eventually, make_namespace
from support.machines import MACHINE, machine, schedule

pytestmark = [pytest.mark.long, pytest.mark.contract("B13.7"), pytest.mark.timeout(400)]

OWNER = "optics@example.com"
IN_OTHER_CASE = "Optics@example.com"
NOT_ACCEPTED = "contractor@example.com"
WITHOUT_ROLE = "visitor@example.com"


@pytest.fixture(scope="module")
def credentials(tmp_path_factory):
    try:
        OAUTH2_PROXY.find()
        fetch_program("nginx")
    except (ReleaseError, ProgramUnavailable) as error:
        pytest.skip(str(error))
    return Credentials(tmp_path_factory.mktemp("pki"))


@pytest.fixture(scope="module")
def issuer(credentials):
    with running_issuer(credentials, tomllib.loads(PROXY_SETTINGS)["client_id"]) as issuer:
        groups = ["staff", *(str(uuid.uuid5(uuid.NAMESPACE_OID, str(number))) for number in range(39))]
        issuer.claims[OWNER] = issuer.claims[IN_OTHER_CASE] = {"groups": groups}
        # The proxy takes numbers as groups, and the API server does not.
        issuer.claims[NOT_ACCEPTED] = {"groups": [7]}
        yield issuer


@pytest.fixture(scope="module")
def plane(module_control_plane, credentials, issuer):
    flags = [
        f"--oidc-issuer-url={issuer.url}",
        f"--oidc-client-id={tomllib.loads(PROXY_SETTINGS)['client_id']}",
        f"--oidc-ca-file={credentials.ca_file}",
        "--oidc-username-claim=email",
        "--oidc-groups-claim=groups",
    ]
    plane = module_control_plane(apiserver_arguments=flags)
    install(plane)
    review = {
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenReview",
        "spec": {"token": issuer.id_token(OWNER)},
    }
    path = "/apis/authentication.k8s.io/v1/tokenreviews"
    eventually(lambda: plane.api.request("POST", path, review)["status"].get("authenticated"), 60)
    return plane


@pytest.fixture(scope="module")
def namespace(plane):
    namespace = make_namespace(plane.api, "lab")
    plane.kubectl("-n", namespace, "create", "rolebinding", "owners", "--clusterrole=5spot-owner", "--group=staff")
    nights = {"timezone": "UTC", "windows": [{"days": ["mon-sun"], "start": "19:00", "end": "07:00"}]}
    plane.api.create(schedule("hours", namespace, nights))
    plane.api.create(machine("bench", namespace, owners={"users": [OWNER]}))
    return namespace


@pytest.fixture(scope="module")
def address(plane, namespace, credentials, issuer, tmp_path_factory):
    flags = ("--ui", "--ui-port=0", "--ui-actions", "--contact=extension 12", f"--ui-cert-dir={credentials.folder}")
    with ManagerProcess(plane, *flags) as manager:
        [port] = eventually(lambda: [line["ui_port"] for line in manager.logs() if "ui_port" in line], 60)
        folder = tmp_path_factory.mktemp("front-door")
        with front_door(folder, credentials, issuer=issuer.url, page=f"https://127.0.0.1:{port}") as address:
            yield address


@pytest.fixture
def page(chromium, address):
    with chromium.new_context(ignore_https_errors=True, **PHONE) as context:
        page = context.new_page()
        page.goto(address)
        yield page


def sign_in(page, login):
    page.get_by_label("Login").fill(login)
    page.keyboard.press("Enter")


def test_the_example_applies(plane):
    plane.kubectl("apply", "--dry-run=server", "--warnings-as-errors", "-f", str(EXAMPLE))


def test_an_owner_in_forty_groups_books_a_day_and_signs_in_again_when_the_session_has_ended(page, plane, namespace):
    sign_in(page, OWNER)
    press(server(page, "bench"), "Book a day")
    page.get_by_label("Friday").last.check()
    page.get_by_role("dialog").get_by_role("button", name="Book it").click()
    expect(server(page, "bench")).to_contain_text("Booked")
    [booking] = read_reclaims(plane.api.get(*MACHINE, "bench", namespace)["metadata"]["annotations"])
    assert booking.by == OWNER
    assert sum(len(cookie["value"]) for cookie in page.context.cookies()) > 4096, "nginx's default would have done"

    page.context.clear_cookies()
    press(server(page, "bench"), "Undo")
    expect(page.locator("#owner-said")).to_contain_text("sign-in has ended")
    # The page connects anew when its tab comes to the front.
    page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    expect(page.get_by_role("alert")).to_contain_text("sign-in has ended")
    expect(page.get_by_label("Token")).to_be_hidden()
    assert violations(page) == []
    page.get_by_role("button", name="Sign in again").click()
    sign_in(page, OWNER)
    expect(server(page, "bench")).to_contain_text("Booked")


def test_an_owner_whose_login_differs_in_case_is_shown_both_spellings(page):
    sign_in(page, IN_OTHER_CASE)
    expect(server(page, "bench")).to_contain_text(OWNER)
    expect(server(page, "bench")).to_contain_text(IN_OTHER_CASE)
    expect(server(page, "bench").get_by_role("button")).to_have_count(0)
    expect(page.locator("#owner")).to_contain_text("extension 12")


@pytest.mark.parametrize(("login", "reason"), [(WITHOUT_ROLE, WITHOUT_ROLE), (NOT_ACCEPTED, "does not accept")])
def test_somebody_whom_the_cluster_refuses_is_told_why_and_not_asked_for_a_token(page, login, reason):
    sign_in(page, login)
    expect(page.get_by_role("alert")).to_contain_text(reason)
    expect(page.get_by_label("Token")).to_be_hidden()
