"""TLS, ports and sizes, with servers on loopback."""

from __future__ import annotations

import html
import json
import re
from datetime import UTC, datetime, timedelta

import apprise
import pytest
import requests.utils
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from markdown_it import MarkdownIt

from fivespot.controllers.messages import smtp
from fivespot.controllers.messages.delivery import AppriseSender
from support.inboxes import MailServer, Webhook
from support.sending import SENT, TOKEN, late, send, serving, trust

# aiosmtpd warns of an attribute that it sets itself at each login.
pytestmark = pytest.mark.filterwarnings("ignore:Session.login_data is deprecated")


@pytest.fixture(autouse=True)
def authority(tmp_path, monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    authority = trustme.CA()
    trust(authority, tmp_path, monkeypatch)
    return authority


def sparse_authority():
    """Return one without key usage, whose constraints are not critical. Python 3.13 rejects it by default."""
    key = ec.generate_private_key(ec.SECP256R1())
    name, now = x509.Name.from_rfc4514_string("CN=Workshop"), datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(days=1), now + timedelta(days=1))
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return trustme.CA.from_pem(certificate.public_bytes(pem), private)


async def outcomes(tls, *schemes, options=""):
    with MailServer(tls) as mail, Webhook(tls) as webhook:
        mail.start()
        rests = {
            "mailtos": f"{mail.address}?from=lab@example.com",
            "workflows": f"{webhook.address}/flow/{TOKEN}?pa=yes",
        }
        results = [await send(f"{each}://{rests.get(each, webhook.address + '?a=1')}{options}") for each in schemes]
        assert len(mail.mails) + len(webhook.payloads) == results.count(SENT)
    return results


@pytest.mark.parametrize("make", [sparse_authority, lambda: trustme.CA().create_child_ca()], ids=["sparse", "child"])
async def test_an_authority_that_the_runtime_accepts_is_accepted(make, tmp_path, monkeypatch):
    private = make()
    trust(private, tmp_path, monkeypatch)
    assert await outcomes(serving(private), "mailtos", "jsons", "workflows") == [SENT] * 3


async def test_a_private_authority_is_trusted_besides_the_public_ones(authority, tmp_path, monkeypatch):
    public = trustme.CA()
    public.cert_pem.write_to_path(tmp_path / "public.crt")
    monkeypatch.setattr(requests.utils, "DEFAULT_CA_BUNDLE_PATH", str(tmp_path / "public.crt"))
    for each in (authority, public):
        assert await outcomes(serving(each), "mailtos", "jsons", "workflows", "forms") == [SENT] * 4


async def test_another_authority_and_another_name_are_refused_and_told_apart(authority):
    for tls, cause in ((serving(trustme.CA()), "not trusted"), (serving(authority, "example.com"), "another name")):
        for delivered, failure, *_ in await outcomes(tls, "mailtos", "jsons", "workflows", "forms"):
            assert not delivered
            assert cause in failure


@pytest.mark.filterwarnings("ignore:Unverified HTTPS request")
async def test_a_url_can_turn_verification_off():
    assert await outcomes(serving(trustme.CA()), "mailtos", "jsons", options="&verify=no") == [SENT] * 2


@pytest.mark.parametrize("tls_first", [True, False])
async def test_the_port_for_tls_needs_no_option(authority, monkeypatch, tls_first):
    with MailServer(serving(authority), tls_first=tls_first) as mail:
        mail.start()
        monkeypatch.setattr(smtp, "TLS_PORT", int(mail.address.partition(":")[2]))
        assert await send(f"mailtos://robot@example.com:{TOKEN}@{mail.address}") == SENT
    assert [each.login for each in mail.mails] == [("robot@example.com", TOKEN)]


async def test_the_port_for_tls_is_never_used_without_it_by_mistake(authority, monkeypatch):
    with MailServer() as plain, MailServer(serving(authority), tls_first=True) as secure:
        for server, url, cause in (
            (plain, plain.url.replace("mailto:", "mailtos:"), "TLS"),
            (secure, f"{secure.url}&cto=0.2", "mailtos://"),
        ):
            server.start()
            monkeypatch.setattr(smtp, "TLS_PORT", int(server.address.partition(":")[2]))
            assert cause in (await send(url)).failure
            assert server.mails == []


@pytest.mark.contract("G8")
@pytest.mark.parametrize(
    ("scheme", "options", "cause"), [("mailtos", "", "login with code 535"), ("mailto", "?mode=insecure", "no login")]
)
async def test_a_login_that_fails_is_named_as_the_cause(authority, scheme, options, cause):
    with MailServer(serving(authority)) as mail:
        mail.start()
        delivered, failure, _, of_destination = await send(
            f"{scheme}://robot@example.com:wrong{TOKEN}@{mail.address}{options}"
        )
        assert of_destination
    assert not delivered
    assert cause in failure
    assert TOKEN not in failure


@pytest.mark.parametrize(
    "url",
    [
        "jsons://robot:p%40ss@HOST/in/?-a=1&+X-Key=2&:type=&:message=text&:room=7",
        f"workflow://HOST/flow/{TOKEN}?wrap=no&image=no",
        f"workflows://HOST/flow/{TOKEN}?pa=yes&route=3&ver=1&image=no",
    ],
)
async def test_a_request_is_the_one_that_the_library_would_make(authority, url):
    AppriseSender()
    message = late()
    with Webhook(serving(authority)) as webhook:
        url = url.replace("HOST", webhook.address)
        assert await send(url, message) == SENT
        body = message.body(1000, "\n" if url.startswith("json") else "\n\n")
        with apprise.Apprise(url).notify(body, message.title, message.tone, body_format="text") as result:
            assert result
    ours, theirs = zip(webhook.paths, webhook.payloads, webhook.headers, strict=True)
    assert ours[0] == theirs[0]
    # Only the escapes of Markdown differ.
    assert json.dumps(ours[1], sort_keys=True) == json.dumps(theirs[1], sort_keys=True).replace("\\\\", "")
    own = {"User-Agent": "", "Content-Length": ""}
    assert {**ours[2], **own} == {**theirs[2], **own}


@pytest.mark.parametrize(("text", "all_fit"), [("robotics-and-vision-group@example.com", True), ("機" * 120, False)])
async def test_teams_names_forty_servers_unless_its_size_limit_forbids(authority, text, all_fit):
    with Webhook(serving(authority)) as teams:
        assert await send(f"workflows://{teams.address}/flow/{TOKEN}", late(40, text)) == SENT
    [card] = map(json.dumps, teams.payloads)
    named = set(re.findall(r"gpu\\*-(\d+)", card))
    assert len(card) < 28_000
    assert len(named) == 40 if all_fit else f"and {40 - len(named)} more" in card


async def card_texts(authority, text):
    """Return the title and the body of the card for a server that has this text as its owner, address and cause."""
    with Webhook(serving(authority)) as teams:
        assert await send(f"workflows://{teams.address}/flow/{TOKEN}", late(text=text)) == SENT
    return [block["text"] for block in teams.payloads[0]["attachments"][0]["content"]["body"]]


@pytest.mark.parametrize(
    "text", ["ws-b.lab.test (room #4)!", "jo_ann.o-neil+gpu@example.com", "pid=4096 | 2001:db8::7"]
)
async def test_ordinary_text_reaches_teams_without_backslashes(authority, text):
    title, body = await card_texts(authority, text)
    assert text in body
    assert "\\" not in title + body


@pytest.mark.contract("G8")
@pytest.mark.parametrize("text", ["**pay** _now_ a__b__c", r"\*pay\* C:\.x", "~~paid~~ &lt;", "{{TIME(x)}} 1. # -"])
async def test_users_text_stays_text_in_teams(authority, text):
    _, body = await card_texts(authority, text)
    assert "{{" not in body
    assert MarkdownIt().enable("strikethrough").render(body).count(html.escape(text)) == 3


@pytest.mark.parametrize("scheme", ["workflows", "jsons"])
@pytest.mark.parametrize(("status", "delivered"), [(202, True), (302, False)])
async def test_a_webhook_may_accept_a_message_for_later(authority, scheme, status, delivered):
    with Webhook(serving(authority)) as webhook:
        webhook.status = status
        assert (await send(f"{scheme}://{webhook.address}/flow/{TOKEN}")).delivered is delivered
    assert len(webhook.payloads) == 1


async def test_a_password_is_sent_over_tls_although_the_scheme_does_not_ask_for_it(authority):
    with MailServer(serving(authority)) as mail:
        mail.start()
        assert await send(f"mailto://robot@example.com:{TOKEN}@{mail.address}") == SENT
    assert [each.login for each in mail.mails] == [("robot@example.com", TOKEN)]


@pytest.mark.parametrize(("options", "is_sent"), [("", False), ("?mode=insecure", True)])
async def test_a_server_without_tls_gets_a_password_only_on_request(options, is_sent):
    with MailServer(plain_login=True) as mail:
        mail.start()
        outcome = await send(f"mailto://robot@example.com:{TOKEN}@{mail.address}{options}")
    assert [each.login for each in mail.mails] == [("robot@example.com", TOKEN)] * is_sent
    assert outcome == SENT if is_sent else "mode=insecure" in outcome.failure
