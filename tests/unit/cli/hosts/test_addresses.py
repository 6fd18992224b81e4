"""``fivespot hosts --into`` leaves no host of a set with addresses without its server."""

import openpyxl
import pytest
import yaml
from click.testing import CliRunner

from fivespot.cli.main import cli
from fivespot.runtime import ConfigError

ELM = {"name": "elm", "infrastructure": {"address": "198.51.100.1"}}
BOTH = {"elm": "198.51.100.1", "oak": "198.51.100.2"}
FLAG = r"--column \S.*=infrastructure\.address"


class Manifest:
    def __init__(self, folder, hosts=(ELM,), **infrastructure):
        self.path = folder / "set.yaml"
        spec = {"template": {"spec": {"infrastructureSpec": {"spec": infrastructure}}}, "hosts": list(hosts)}
        head = {"apiVersion": "5spot.finos.org/v1alpha1", "kind": "ScheduledMachineSet", "metadata": {"name": "wood"}}
        self.path.write_text(yaml.safe_dump({**head, "spec": spec}))

    def addresses_from(self, sheet, *flags):
        line = ["hosts", "-", "--into", str(self.path), *flags]
        CliRunner().invoke(cli, line, input=sheet, catch_exceptions=False)
        hosts = yaml.safe_load(self.path.read_text())["spec"]["hosts"]
        return {host["name"]: host.get("infrastructure", {}).get("address") for host in hosts}

    def refusal(self, sheet, *flags):
        before = self.path.read_text()
        with pytest.raises(ConfigError, match=FLAG) as caught:
            self.addresses_from(sheet, *flags)
        assert self.path.read_text() == before
        return str(caught.value)


@pytest.mark.parametrize(
    "title", ["IP Address", "ip", "ip_address", "IPv4", "ADDRESS", "IP-Adresse", "IP addr.", "Primary IPv4", "Host IP"]
)
def test_a_usual_title_gives_the_addresses(tmp_path, title):
    sheet = f"{title};Server\r\n198.51.100.1/24;elm\r\n198.51.100.2;oak\r\n".encode("utf-8-sig")
    assert Manifest(tmp_path).addresses_from(sheet) == BOTH


def test_a_workbook_gives_them_too(tmp_path):
    book = openpyxl.Workbook()
    for row in (("Host name", "IP\naddress"), *BOTH.items()):
        book.active.append(row)
    book.save(tmp_path / "wood.xlsx")
    assert Manifest(tmp_path).addresses_from((tmp_path / "wood.xlsx").read_bytes()) == BOTH


def test_each_block_may_have_its_own_title(tmp_path):
    assert Manifest(tmp_path).addresses_from("name,IP\nelm,198.51.100.1\nname,Address\noak,198.51.100.2\n") == BOTH


@pytest.mark.parametrize("title", ["MAC Address", "Management IP", "iDRAC IP", "Mail address", "Netz"])
def test_another_title_is_not_guessed_at(tmp_path, title):
    assert "oak" in Manifest(tmp_path).refusal(f"name,{title}\nelm,198.51.100.7\noak,198.51.100.8\n")
    assert Manifest(tmp_path).addresses_from(f"name,{title}\nelm,198.51.100.7\n") == {"elm": "198.51.100.1"}


@pytest.mark.parametrize("flag", ["IPv4=infrastructure.address", "IPv6=", "IPv6=bootstrap.second"])
def test_of_two_usual_titles_the_user_chooses(tmp_path, flag):
    sheet, manifest = "name,IPv6,IPv4\nelm,2001:db8::1,198.51.100.1\noak,2001:db8::2,198.51.100.2\n", Manifest(tmp_path)
    assert "IPv4" in manifest.refusal(sheet)
    assert manifest.addresses_from(sheet, "-c", flag) == BOTH


@pytest.mark.parametrize(
    ("title", "flags"), [("infrastructure.address", ()), ("LAN", ("-cLAN=infrastructure.address",))]
)
def test_a_column_that_names_the_field_wins(tmp_path, title, flags):
    sheet = f"name,IP,{title}\nelm,203.0.113.1,198.51.100.1\noak,203.0.113.2,198.51.100.2\n"
    assert Manifest(tmp_path).addresses_from(sheet, *flags) == BOTH


@pytest.mark.parametrize("flags", [(), ("--add",)])
@pytest.mark.parametrize("template", [{}, {"pool": "spare"}, {"address": "gateway.example.com"}])
def test_no_host_loses_its_address(tmp_path, template, flags):
    assert "line 3: elm" in Manifest(tmp_path, **template).refusal("name,IP\noak,198.51.100.2\nelm,\n", *flags)


def test_a_new_host_needs_an_address_or_a_pool(tmp_path):
    sheet = "name,IP,infrastructure.pool\nelm,198.51.100.1,\noak,,{}\n"
    written = {"elm": "198.51.100.1", "oak": None}
    assert "line 3: oak" in Manifest(tmp_path).refusal(sheet.format(""))
    assert Manifest(tmp_path).addresses_from(sheet.format("spare")) == written
    assert Manifest(tmp_path, pool="spare").addresses_from(sheet.format("")) == written
    assert Manifest(tmp_path, address="gateway.example.com").addresses_from(sheet.format("")) == written
    assert Manifest(tmp_path, [ELM, {"name": "oak"}]).addresses_from(sheet.format("")) == written


@pytest.mark.parametrize("hosts", [[], [{"name": "elm"}]])
def test_a_set_without_addresses_gets_none_unasked(tmp_path, hosts):
    assert Manifest(tmp_path, hosts).addresses_from("name,IP\nelm,198.51.100.1\noak,\n") == {"elm": None, "oak": None}


@pytest.mark.parametrize("word", ["DHCP", "tbd", "Building-A"])
def test_a_word_in_a_column_with_a_usual_title_is_an_address_only_on_request(tmp_path, word):
    manifest, sheet = Manifest(tmp_path), f"Name,IP\nelm,198.51.100.1\noak,{word}\n"
    assert "line 3" in manifest.refusal(sheet)
    assert manifest.addresses_from(sheet, "--column", "IP=infrastructure.address")["oak"].lower() == word.lower()
