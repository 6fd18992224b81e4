"""With ``fivespot hosts --into``, an inventory decides only its own columns."""

import pytest
import yaml
from click.testing import CliRunner

from fivespot.cli.main import cli
from fivespot.cli.shared.workstation_login import login_in_label
from fivespot.runtime import ConfigError

LONDON = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "CompositeSchedule", "name": "london"}
RACK = {
    "name": "rack",
    "hostID": "SN-1",
    "schedule": LONDON,
    "owners": {"users": ["ana"], "groups": ["desk"]},
    "priority": 0,
    "labels": {"example.com/row": "7"},
    "bootstrap": {"args": ["--one", "--two"], "files": None},
    "infrastructure": {"address": "192.0.2.1", "port": 2222, "sshKeyRef": {"name": "key"}},
}


def without(host, field):
    return {name: value for name, value in host.items() if name != field}


@pytest.fixture
def manifest(tmp_path):
    return tmp_path / "set.yaml"


@pytest.fixture
def imported(manifest):
    def run(listed, sheet, *flags):
        head = {"apiVersion": "5spot.finos.org/v1alpha1", "kind": "ScheduledMachineSet", "metadata": {"name": "racks"}}
        manifest.write_text(yaml.safe_dump({**head, "spec": {"hosts": listed}}))
        CliRunner().invoke(cli, ["hosts", "-", "--into", str(manifest), *flags], input=sheet, catch_exceptions=False)
        return yaml.safe_load(manifest.read_text())["spec"]["hosts"]

    return run


@pytest.mark.parametrize("flags", [(), ("--add",)])
@pytest.mark.parametrize("sheet", ["name\nRack\n", "name,IP\nrack,192.0.2.1\n", "name,hostID\nrack,SN-1\n"])
def test_a_host_keeps_what_has_no_column(imported, sheet, flags):
    assert imported([RACK], sheet, *flags) == [RACK]


def test_a_column_changes_its_field_and_not_those_beside_it(imported):
    sheet = "name,owners,labels.site,infrastructure.port,bootstrap.args[0]\nrack,ben,ldn,22,--three\n"
    changed = {
        "owners": {"users": ["ben"], "groups": ["desk"]},
        "labels": {"example.com/row": "7", "site": "ldn"},
        "infrastructure": RACK["infrastructure"] | {"port": 22},
        "bootstrap": {"args": ["--three"], "files": None},
    }
    assert imported([RACK], sheet) == [RACK | changed]


@pytest.mark.parametrize(
    ("title", "field"), [("schedule", "schedule"), ("hostID", "hostID"), ("labels.example.com/row", "labels")]
)
def test_an_empty_cell_clears_a_field(imported, title, field):
    assert imported([RACK], f"name,{title}\nrack,\n") == [without(RACK, field)]


def test_a_column_that_is_left_out_decides_nothing(imported):
    assert imported([RACK], "name,schedule\nrack,\n", "--column", "schedule=") == [RACK]


def test_each_block_decides_its_own_columns(imported):
    listed = [{"name": "a", "priority": 1}, {"name": "b", "priority": 2}]
    assert imported(listed, "name,priority\na,\nname,hostID\nb,\n") == [{"name": "a"}, listed[1]]


@pytest.mark.parametrize("sheet", ["name,infrastructure.pool\na,spare\n", "name,IP,infrastructure.pool\na,,spare\n"])
def test_a_pool_replaces_the_address(imported, sheet):
    [host] = imported([{"name": "a", "priority": 1, "infrastructure": {"address": "192.0.2.1"}}], sheet)
    assert host == {"name": "a", "priority": 1, "infrastructure": {"pool": "spare"}}


@pytest.mark.parametrize(("pool", "kept"), [("spare", {}), (None, {"pool": None})])
def test_an_address_replaces_the_pool_but_not_the_null_that_removes_the_templates(imported, pool, kept):
    [host] = imported([{"name": "a", "infrastructure": {"pool": pool}}], "name,infrastructure.address\na,192.0.2.1\n")
    assert host["infrastructure"] == {"address": "192.0.2.1", **kept}


def test_a_first_host_id_keeps_everything(imported):
    assert imported([without(RACK, "hostID")], "name,hostID\nrack,SN-1\n") == [RACK]


@pytest.mark.parametrize("flags", [(), ("--add",)])
def test_another_server_gets_nothing_unasked_and_the_named_columns_clear_it(imported, manifest, flags):
    with pytest.raises(ConfigError, match="line 2: rack") as caught:
        imported([RACK], "name,hostID,IP\nrack,SN-2,192.0.2.1\n", *flags)
    assert yaml.safe_load(manifest.read_text())["spec"]["hosts"] == [RACK]

    titles = str(caught.value).partition("server: ")[2].partition(". Nothing")[0].split(", ")
    sheet = f"name,hostID,IP,{','.join(titles)}\nrack,SN-2,192.0.2.1{',' * len(titles)}\n"
    replacement = {"name": "rack", "hostID": "SN-2", "infrastructure": {"address": "192.0.2.1"}}
    assert imported([RACK], sheet, *flags) == [replacement]


@pytest.mark.parametrize("sheet", ["name,hostID\nnew,SN-1\n", "name,IP,infrastructure.port\nnew,192.0.2.1,2222\n"])
def test_a_renamed_server_keeps_its_fields(imported, sheet):
    assert imported([RACK], sheet) == [RACK | {"name": "new"}]


@pytest.mark.parametrize(("host_id", "flags"), [("SN-2", ()), ("SN-1", ("--add",))])
def test_a_new_host_gets_nothing_from_another_server_or_from_a_host_that_stays(imported, host_id, flags):
    *_, new = imported([RACK], f"name,hostID,IP,infrastructure.port\nnew,{host_id},192.0.2.1,2222\n", *flags)
    assert set(new) == {"name", "hostID", "infrastructure"}


def server(name, number, **fields):
    return {"name": name, "hostID": f"SN-{number}", "infrastructure": {"address": f"192.0.2.{number}"}, **fields}


@pytest.mark.parametrize("flags", [(), ("--add",)])
@pytest.mark.parametrize("title", ["hostID", "Host ID", "host_id"])
def test_a_renumbered_server_keeps_its_fields(imported, title, flags):
    listed = [server("lab-1", 1, schedule=LONDON), server("lab-2", 2, priority=7)]
    sheet = f"name,{title},IP\nlab-1,SN-9,192.0.2.9\nlab-2,SN-1,192.0.2.1\nlab-3,SN-2,192.0.2.2\n"
    expected = [server("lab-1", 9), server("lab-2", 1, schedule=LONDON), server("lab-3", 2, priority=7)]
    assert imported(listed, sheet, *flags) == expected


def test_a_row_with_the_name_of_one_host_and_the_address_of_another_is_refused_if_they_differ(imported):
    sheet = "name,IP\nlab-1,192.0.2.2\nlab-2,192.0.2.1\n"
    alike = [without(server(f"lab-{number}", number), "hostID") for number in (1, 2)]
    assert [host["infrastructure"]["address"] for host in imported(alike, sheet)] == ["192.0.2.2", "192.0.2.1"]
    with pytest.raises(ConfigError, match=r"line 2: lab-1 .* lab-2"):
        imported([alike[0] | {"schedule": LONDON}, alike[1]], sheet)


COMMENTED = """\
apiVersion: 5spot.finos.org/v1alpha1
kind: ScheduledMachineSet
metadata: {name: lab}
spec:
  hosts:  # from the inventory
    # Ask before the exams.
    - {name: lab-1, hostID: SN-1, infrastructure: {address: 192.0.2.1}}  # by the door

    - name: lab-2  # has the only GPU
      hostID: SN-2
      bootstrap: {args: ["a # b"]}
      # Fixed in the router.
      infrastructure: {address: 192.0.2.2}
    - {name: lab-3, hostID: SN-3, infrastructure: {address: 192.0.2.3, port: 2222}}  # is sold
  # The template follows.
  template: {}
"""


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_comments_follow_their_server(manifest, newline):
    manifest.write_bytes(COMMENTED.replace("\n", newline).encode())
    sheet = "name,hostID,IP\nlab-1,SN-2,192.0.2.2\nlab-2,SN-1,192.0.2.1\nlab-4,SN-4,192.0.2.4\n"
    run = CliRunner().invoke(cli, ["hosts", "-", "--into", str(manifest)], input=sheet, catch_exceptions=False)
    assert manifest.read_bytes().decode().replace('"', "").split(newline)[4:] == [
        "  hosts:  # from the inventory",
        "",
        "    # has the only GPU",
        "    # Fixed in the router.",
        "    - {name: lab-1, hostID: SN-2, infrastructure: {address: 192.0.2.2}, bootstrap: {args: ['a # b']}}",
        "    # Ask before the exams.",
        "    - {name: lab-2, hostID: SN-1, infrastructure: {address: 192.0.2.1}}  # by the door",
        "    - {name: lab-4, hostID: SN-4, infrastructure: {address: 192.0.2.4}}",
        "  # The template follows.",
        "  template: {}",
        "",
    ]
    assert f"fivespot prepare {manifest} --undo --only 192.0.2.3:2222" in " ".join(run.stderr.split())


@pytest.mark.parametrize("text", [COMMENTED, COMMENTED.partition("\n  # The template")[0]])
def test_an_inventory_that_changes_nothing_leaves_the_text_as_it_is(manifest, text):
    manifest.write_text(text)
    sheet = "name\nlab-1\nlab-2\nlab-3\n"
    CliRunner().invoke(cli, ["hosts", "-", "--into", str(manifest)], input=sheet, catch_exceptions=False)
    assert manifest.read_text() == text


def test_a_host_that_shares_fields_by_an_anchor_keeps_them_when_the_other_leaves(manifest):
    hosts = "    - {name: lab-1, owners: &team {users: [ana]}}\n    - name: lab-2\n      owners: *team\n"
    manifest.write_text(COMMENTED.partition("    # Ask")[0] + hosts)
    CliRunner().invoke(cli, ["hosts", "-", "--into", str(manifest)], input="name\nlab-2\n", catch_exceptions=False)
    assert yaml.safe_load(manifest.read_text())["spec"]["hosts"] == [{"name": "lab-2", "owners": {"users": ["ana"]}}]


@pytest.mark.parametrize("login", ["ana", "ana_at_home", "ana.lee@corp.example.com"])
def test_a_login_survives_its_label(imported, login):
    [host] = imported([RACK], f"name,labels.workstation-login\nrack,{login}\n")
    assert login_in_label(host["labels"]["workstation-login"]) == login


@pytest.mark.parametrize(("labels", "is_named"), [("{workstation-login: ana}", True), ("{}", False)])
def test_a_new_host_without_a_login_is_named_among_workstations(manifest, labels, is_named):
    manifest.write_text(COMMENTED.partition("    # Ask")[0] + f"    - {{name: lab-1, labels: {labels}}}\n")
    run = CliRunner().invoke(cli, ["hosts", "-", "--into", str(manifest), "--add"], input="name\nlab-2\n")
    assert (run.exit_code, "lab-2" in run.stderr) == (0, is_named)
