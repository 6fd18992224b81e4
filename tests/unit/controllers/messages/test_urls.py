"""URLs as people paste them. Whatever has a vendor's host name is only checked, and never sent to."""

from __future__ import annotations

import io
import json
import logging
import re
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import apprise
import pytest
import trustme
from apprise.plugins.slack import NotifySlack

from fivespot.controllers.messages.delivery import AppriseSender
from fivespot.controllers.messages.destinations import Destination
from fivespot.controllers.messages.services import service_for
from support.inboxes import MailServer, Webhook
from support.sending import SENT, TOKEN, late, send, serving, trust

MANUAL = Path(__file__).parents[4] / "docs" / "operate" / "messages.md"
PLATFORM = "default12ab.3c.environment.api.powerplatform.com:443"
TRIGGER = "workflows/9f8e7d/triggers/manual/paths/invoke"
SIGNED = f"sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=-{TOKEN}_"

# aiosmtpd warns of an attribute that it sets itself at each login.
pytestmark = pytest.mark.filterwarnings("ignore:Session.login_data is deprecated")


@pytest.fixture(autouse=True)
def tls(tmp_path, monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    AppriseSender()
    authority = trustme.CA()
    trust(authority, tmp_path, monkeypatch)
    return serving(authority)


@pytest.fixture
def mail(tls):
    with MailServer(tls) as server:
        server.start()
        yield server


@pytest.fixture
def webhook(tls):
    with Webhook(tls) as server:
        yield server


def read(url):
    return service_for(Destination("chat", url), None, apprise.AppriseAsset())


async def test_every_example_of_the_manual_is_accepted():
    examples = [url for line in MANUAL.read_text().splitlines() for url in re.findall(r"^\|.*?`(\w+://[^`]+)`", line)]
    assert len(examples) >= 7
    for example in examples:
        assert await AppriseSender().check(Destination("chat", example.replace("_ID", "-ID"))) == "", example


@pytest.mark.parametrize(
    ("before", "version"),
    [("", "2016-06-01"), ("/powerautomate/automations/direct", "1"), ("/powerautomate/automations/direct/cu/08", "1")],
)
async def test_a_pasted_workflow_is_called_at_that_url(webhook, before, version):
    pasted = f"{before}/{TRIGGER}?api-version={version}&{SIGNED}"
    assert await send(f"https://{webhook.address}{pasted}") == SENT
    assert webhook.paths == [pasted]
    assert webhook.payloads[0]["attachments"]


@pytest.mark.parametrize(
    "url",
    [
        f"https://prod-07.westeurope.logic.azure.com:443/{TRIGGER}?api-version=2016-06-01&{SIGNED}&wrap=no",
        f"https://{PLATFORM}/powerautomate/automations/direct/cu/24/{TRIGGER}/?api-version=1&{SIGNED}",
        f"workflows://prod-07.westeurope.logic.azure.com/9f8e7d/{TOKEN}",
        f"workflows://{PLATFORM}/9f8e7d/{TOKEN}?pa=yes",
        f"https://hooks.slack.com/triggers/T01/123/{TOKEN}",
        f"slack://T01/B02/{TOKEN}/#ops",
        "mailto://relay:2525/ops@example.com?from=fivespot@example.com",
        "mailto://robot@relay.example.com:25/ops@example.com",
        "mailto://[::1]:25?from=fivespot@example.com",
        "mailtos://robot:p%40ss%2F1@relay/ops@example.com?from=Lab <fivespot@example.com>",
        "mailtos://robot%40example.org:two words@example.com?smtp=smtp.example.com&mode=ssl",
        "mailtos://robot:secret@gmail.com",
        "mailtos://_?smtp=smtp.example.com&user=robot@example.com&pass=a:b@c&from=robot@example.com",
        "jsons://robot:secret@example.com/in/?-a=1&+X-Key=2&:type=&method=put&format=markdown&verify=no&rto=60",
    ],
)
def test_a_url_that_the_library_reads_keeps_its_meaning(url):
    theirs = apprise.Apprise.instantiate(url)
    theirs.socket_read_timeout = max(theirs.socket_read_timeout, 30.0)
    assert read(url).url() == theirs.url()


def test_the_short_form_of_a_workflow_gets_the_path_of_its_host():
    assert read(f"workflows://{PLATFORM}/9f8e7d/{TOKEN}").power_automate


async def test_a_pasted_slack_webhook_is_called_at_its_path(webhook, monkeypatch):
    monkeypatch.setattr(NotifySlack, "webhook_url", f"https://{webhook.address}/services")
    pasted = f"https://hooks.slack.com/services/T01AB/B02CD/{TOKEN}"
    assert webhook.address in read(pasted).webhook_url
    assert await send(pasted) == SENT
    assert webhook.paths == [urlsplit(pasted).path]


@pytest.mark.parametrize(
    ("user", "password"),
    [
        ("robot@example.org", "plain"),
        ("robot@example.org", "abcd efgh ijkl mnop"),
        ("robot@example.org", "p@ss:w#rd&+=[1]"),
        ("robot@example.org", "a/b?c=d%"),
        ("robot", "one:two"),
        ("robot", "x#y"),
        ("robot", "AKx/9+z@"),
    ],
)
@pytest.mark.parametrize("rest", ["?from=lab@example.org&to=ops@example.com", "/ops@example.com?from=lab@example.org"])
async def test_a_mail_login_arrives_as_it_was_issued(mail, user, password, rest):
    assert await send(f"mailtos://{user}:{password}@{mail.address}{rest}") == SENT
    [received] = mail.mails
    assert received.login == (user, password)
    assert (received.sender, received.recipients) == ("lab@example.org", ["ops@example.com"])


async def test_an_address_as_user_name_is_the_sender_and_a_copied_password_may_be_partly_encoded(mail):
    url = f"mailtos://robot@example.org:ab\N{NO-BREAK SPACE}cd%25@{mail.address}"
    assert await send(url, mailbox="ana@example.com") == SENT
    assert [(each.sender, each.login) for each in mail.mails] == [
        ("robot@example.org", ("robot@example.org", "ab cd%"))
    ]


def test_the_domain_of_a_recipient_is_not_taken_for_the_mail_server():
    assert read("mailtos://robot@example.org:secret@relay?to=ops@example.com").smtp_host == "relay"


@pytest.mark.parametrize("scheme", ["jsons", "forms", "xmls"])
@pytest.mark.parametrize("query", ["code=a%2Bb+c==", "tag=x&tag=y&flag", "format=json&Key=ends/"])
async def test_a_webhook_gets_its_query_without_the_options_of_the_library(webhook, scheme, query):
    assert await send(f"{scheme}://{webhook.address}/in?method=post&pass=x&+X-Lab=1&{query}") == SENT
    assert webhook.paths == [f"/in?{query}"]
    assert webhook.headers[0]["X-Lab"] == "1"


async def test_a_marked_parameter_of_a_webhook_is_sent_beside_the_others(webhook):
    assert await send(f"jsons://{webhook.address}?-user=lab&key=1") == SENT
    assert dict(parse_qsl(urlsplit(webhook.paths[0]).query)) == {"user": "lab", "key": "1"}


@pytest.mark.contract("G3")
async def test_an_owner_alone_is_mailed_through_microsoft_graph(webhook, monkeypatch):
    url = f"o365://robot@example.com/tenant-1/ab-12/{TOKEN}~.?to=to@example.com&cc=cc@example.com&bcc=bcc@example.com"
    for name in ("graph_url", "auth_url"):
        monkeypatch.setattr(type(read(url)), name, f"https://{webhook.address}")
        assert webhook.address in getattr(read(url), name)
    webhook.answer = json.dumps({"access_token": "granted", "expires_in": 3600}).encode()
    assert await send(url, mailbox="o'neil@example.com") == SENT
    _, sent = webhook.payloads
    recipients = {name: value for name, value in sent["message"].items() if name.endswith("Recipients")}
    assert recipients == {"toRecipients": [{"emailAddress": {"address": "o'neil@example.com"}}]}
    assert sent["message"]["body"]["contentType"] == "Text"
    assert sent["message"]["body"]["content"].splitlines() == late().body(12_000).splitlines()


@pytest.mark.contract("G8")
@pytest.mark.parametrize(
    ("url", "cause"),
    [
        (f"https://lab.webhook.office.com/webhookb2/a@b/IncomingWebhook/{TOKEN}/c", "retired"),
        (f"https://{PLATFORM}/powerautomate/automations/direct/{TRIGGER}?api-version={TOKEN}", "sig="),
        (f"https://{PLATFORM}/powerautomate/{TOKEN}", "whole URL of a workflow"),
        (f"https://hooks.slack.com/services/{TOKEN}", "whole URL of a Slack"),
        (f"https://example.com/{TOKEN}", "jsons://"),
        (f'"https://hooks.slack.com/services/T01/B02/{TOKEN}"', "quotes"),
        (f"smtp://robot:{TOKEN}@example.com", "mailtos://"),
        (f"mailtos://robot@example.com:{TOKEN}@relay/ops@example.com", "%40"),
        (f"mailtos://robot:{TOKEN}@smtp.example.com:port?from=robot@example.com", "PORT"),
        (f"mailtos://robot:{TOKEN}ä@smtp.example.com", "ASCII"),
        (f"mailtos://robot:{TOKEN}@?from=robot@example.com", "name of a mail server"),
        (f"o365://robot@example.com/{TOKEN}", "CLIENT_ID"),
    ],
)
async def test_a_url_that_cannot_work_is_refused_with_its_cause_and_not_quoted(url, cause, monkeypatch):
    log = io.StringIO()
    monkeypatch.setattr(logging.getLogger(), "handlers", [logging.StreamHandler(log)])
    refusal = await AppriseSender().check(Destination("chat", url))
    assert cause in refusal
    assert TOKEN not in refusal + log.getvalue()
