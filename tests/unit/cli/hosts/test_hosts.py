"""``fivespot hosts`` on inventories as spreadsheets save them, and ``timeline -f`` on the set that results."""

import json
import re
import shutil
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from fivespot.cli.main import cli
from fivespot.runtime import ConfigError

EXAMPLE = Path(__file__).parents[4] / "manifests" / "examples" / "lab-servers.yaml"
WITHOUT_HOSTS = EXAMPLE.read_text().partition("  hosts:")[0]
PLAIN = """name,priority,labels.rack,infrastructure.address,infrastructure.port
lab-1,90,7,192.0.2.1,22
lab-2,,8,192.0.2.2,
"""
HOSTS = [
    {"name": "lab-1", "priority": 90, "labels": {"rack": "7"}, "infrastructure": {"address": "192.0.2.1", "port": 22}},
    {"name": "lab-2", "labels": {"rack": "8"}, "infrastructure": {"address": "192.0.2.2"}},
]


def run(*arguments, given=None):
    return CliRunner().invoke(cli, list(map(str, arguments)), input=given, catch_exceptions=False)


def read(given, *flags):
    return yaml.safe_load(run("hosts", "-", *flags, given=given).stdout)["spec"]["hosts"]


@pytest.mark.parametrize(
    "saved",
    [
        PLAIN.encode(),
        ("Server;;;;\n;;;;\n" + PLAIN.replace(",", ";") + ";;;;\n").replace("\n", "\r\n").encode("utf-8-sig"),
        ("sep=;\nGeräte, Stand März\n" + PLAIN.replace(",", ";")).encode("cp1252"),
        PLAIN.replace(",", "\t").encode("utf-16"),
        PLAIN.replace("\n", "\r").encode(),
        PLAIN.replace("name", "Host Name").replace("lab-1", '"LAB-1\xa0"').replace(",", " , ").encode(),
        (PLAIN.replace(",90,7", ',90.0,="7"') + PLAIN.splitlines()[0] + "\n# spare\nTotal,2,,,\n").encode(),
    ],
)
def test_every_way_of_saving_gives_the_same_hosts(saved):
    assert read(saved) == HOSTS


def test_columns_with_other_titles_are_mapped_or_left_out_with_a_warning():
    given = 'Asset,Rechner,IP address,Serial,Sudo,Args,Notes\n#1,a,192.0.2.1,007,TRUE,"[""-v""]","two\nlines"\n'
    fields = {"Rechner": "name", "ip ADDRESS": "infrastructure.ssh.address", "Serial": "bootstrap.serial:text"}
    fields |= {"Sudo": "infrastructure.useSudo", "Args": "bootstrap.args:json", "Asset": ""}
    result = run("hosts", "-", "-o", "json", *(f"--column={k}={v}" for k, v in fields.items()), given=given)
    infrastructure = {"ssh": {"address": "192.0.2.1"}, "useSudo": True}
    host = {"name": "a", "infrastructure": infrastructure, "bootstrap": {"serial": "007", "args": ["-v"]}}
    assert json.loads(result.stdout) == {"spec": {"hosts": [host]}}
    assert ("Notes" in result.stderr, "Asset" in result.stderr) == (True, False)


def test_a_mapped_column_replaces_the_one_that_has_its_field_for_a_title():
    assert read("Name,Hostname\nAlice,lab-1\n", "-c", "Hostname=name") == [{"name": "lab-1"}]


@pytest.mark.parametrize(
    ("type_", "yes", "no"), [("", "WAHR", "FALSCH"), ("", "VRAI", "FAUX"), (":bool", "Yes", "no"), (":bool", "1", "0")]
)
def test_truth_is_read_as_spreadsheets_and_people_write_it(type_, yes, no):
    hosts = read(f"name;infrastructure.useSudo{type_}\na;{yes}\nb;{no}\n")
    assert json.dumps([host["infrastructure"]["useSudo"] for host in hosts]) == "[true, false]"


def test_a_null_is_kept_because_it_removes_a_field_of_the_template():
    assert read("name,bootstrap.args:json\na,null\n") == [{"name": "a", "bootstrap": {"args": None}}]


def test_a_row_that_may_be_a_heading_is_named():
    given = "name,priority,notes\na,1,\nSpares,,\nb,2,\nc,,old\n"
    assert [line for line in "2345" if f"line {line}" in run("hosts", "-", "-c", "notes=", given=given).stderr] == ["3"]
    assert "warning" not in run("hosts", "-", given="name,priority\na,\nb,\nc,1\n").stderr


@pytest.mark.parametrize(
    ("given", "named"),
    [
        ("name\na\nb\nA\n", "line 4: a is in line 2"),
        ("name\n" + "".join(f"h{number}\n" for number in range(2001)), "line 2002: h2000"),
        ("name\nlab_1\n", 'line 2: name: "lab_1"'),
        ("name,priority\n,3\n", "line 2"),
        ("name,priority\na,300\n", "line 2: priority"),
        ("name,labels.rack\na,row 7\n", "line 2: labels.rack"),
        ("name,labels.5spot.finos.org/set\na,x\n", "reserved"),
        ("name,bootstrap.version\na,1.30\n", ":text"),
        ("name,infrastructure.port\na,22\nb,n/a\n", "line 3"),
        ("name,infrastructure.address\na,10.0.0.1\nb,192168100102\nc,10.0.0.3\n", "line 3"),
        ("name,infrastructure.port:int\na,22.000\n", "line 2"),
        ("name,priority\na,0.100\n", "line 2"),
        ("name,infrastructure.address\na,#REF!\n", "formula"),
        ("NAME,INFRASTRUCTURE.DISKSIZE\na,b\n", "INFRASTRUCTURE.DISKSIZE"),
        ("name,infrastructure.a,infrastructure.a.b\na,b,c\n", "the same field"),
        ('name,notes\na,"old\nb,\nc,\n', "quote is not closed"),
        ("name,notes\na,b,c\n", "line 2"),
        ("name,priority\n", "no host"),
        ("a,1\n", '"name"'),
        ("PK\x03\x04", "workbook"),
        ("name,infrastructure.address\na,192.0.2.1/33\n", "line 2"),
        ("name,infrastructure.opts.example.com/key\na,b\n", "example.com/key"),
        ("name,infrastructure.disks[0],infrastructure.disks[1]\na,,sdb\n", "line 2: infrastructure.disks[0]"),
        ("name,infrastructure.disks[0],infrastructure.disks.x\na,b,c\n", "the same field"),
        ("[gpu]\nlab-1\nlab-2\n", "Ansible"),
        ("all:\n  hosts:\n    lab-1:\n", "Ansible"),
        ('[{"id": 1,\n"name"\n: "lab-1"}]', "JSON"),
        ("- name: lab-1\n- name: lab-2\n", "YAML"),
    ],
    ids=lambda text: text[:30],
)
def test_what_is_wrong_or_ambiguous_is_refused_with_its_place(given, named):
    with pytest.raises(ConfigError) as caught:
        read(given)
    assert named in str(caught.value)


def test_a_manifest_gets_the_list_and_keeps_all_else_and_can_be_previewed(tmp_path):
    manifest = Path(shutil.copy(EXAMPLE, tmp_path))
    before = manifest.read_text()
    manifest.write_text(before + "  adopt: true  # why not\n")
    assert "lab-3" in run("hosts", "-", "--into", manifest, given=PLAIN).stderr
    after = manifest.read_text()
    assert after.startswith(before.partition("  hosts:")[0])
    assert after.endswith("  adopt: true  # why not\n")
    listed = list(yaml.safe_load_all(before))[1]["spec"]["hosts"]
    assert list(yaml.safe_load_all(after))[1]["spec"]["hosts"] == [
        host | {"hostID": former["hostID"]} for host, former in zip(HOSTS, listed, strict=False)
    ]

    preview = run("timeline", "-f", manifest, "--from=2027-01-04T12:00", "--to=2027-01-05T12:00", "-o", "json")
    [machines] = json.loads(preview.stdout)["machines"]
    assert machines["names"] == ["lab-1", "lab-2"]
    assert [(w["start"], w["goneBy"]) for w in machines["windows"]] == [
        ("2027-01-04T19:00:00Z", "2027-01-05T07:00:00Z")
    ]


def test_a_field_that_an_empty_cell_clears_is_named(tmp_path):
    manifest = shutil.copy(EXAMPLE, tmp_path)
    given = "name,hostID,labels.rack\nlab-1,,a\nlab-2,,b\nlab-3,,b\n"
    answer = run("hosts", "-", "--into", manifest, given=given)
    assert "hostID" in answer.stderr
    assert "labels.rack" not in answer.stderr


def test_a_manifest_that_cannot_be_edited_stays_as_it_is(tmp_path):
    manifest = tmp_path / "set.json"
    manifest.write_text(text := json.dumps(list(yaml.safe_load_all(EXAMPLE.read_text()))[1]))
    with pytest.raises(ConfigError, match="block style"):
        run("hosts", "-", "--into", manifest, given=PLAIN)
    assert manifest.read_text() == text


def test_values_that_look_like_titles_make_no_header():
    given = "Server,Role,Form,Rack\na,Server,Rack,r1\nb,Host,Tower,r2\n"
    assert [host["name"] for host in read(given, "-c", "Rack=labels.rack")] == ["a", "b"]


def test_each_block_is_read_by_its_own_header():
    given = "Hall 1\nName,labels.rack\na,r1\n\nHall 2,,\nlabels.rack,NAME,priority\nr2,b,5\nname,,\nc,,\n"
    result = run("hosts", "-", given=given)
    assert yaml.safe_load(result.stdout)["spec"]["hosts"] == [
        {"name": "a", "labels": {"rack": "r1"}},
        {"name": "b", "labels": {"rack": "r2"}, "priority": 5},
        {"name": "c"},
    ]
    assert all(each in result.stderr for each in ("3 hosts", "line 1:", "line 5:", "lines 2, 6, 8"))


@pytest.mark.parametrize("rows", ["7,a\n#8,b\n9,c", "7,a\n8,#b\n9,c", "#7,a\n##8,b\n#9,c", "#7,a\n# 8,b\n#9,c"])
def test_a_row_is_commented_out_whichever_column_has_the_name(rows):
    result = run("hosts", "-", "-c", "Asset=", given=f"Asset,name\n{rows}\n")
    assert yaml.safe_load(result.stdout)["spec"]["hosts"] == [{"name": "a"}, {"name": "c"}]
    assert "line 3" in result.stderr


@pytest.mark.parametrize(
    ("field", "expected"),
    [
        ("selector.matchLabels.example.com/Slot", {"selector": {"matchLabels": {"example.com/Slot": "4"}}}),
        ("sysctl[vm.swappiness]", {"sysctl": {"vm.swappiness": 4}}),
        ("nics[0].vlans[0]", {"nics": [{"vlans": [4]}]}),
    ],
)
def test_a_title_may_have_keys_with_dots_and_entries_of_lists(field, expected):
    assert read(f"name,infrastructure.{field}\na,4\n") == [{"name": "a", "infrastructure": expected}]


@pytest.mark.parametrize("cell", ["'0042", "'42", '"=""42"""'])
def test_digits_that_are_marked_as_text_stay_text(cell):
    hosts = read(f"name,bootstrap.serial\na,{cell}\nb,43\n")
    assert [host["bootstrap"]["serial"] for host in hosts] == [cell.strip("'\"="), "43"]


@pytest.mark.parametrize("text", ["0B11", "0b1_1", "-0B1", "0O17", "0XFF", "1E3"])
def test_text_that_kubectl_would_read_as_a_number_is_quoted(text):
    assert f'"{text}"' in run("hosts", "-", given=f"name,bootstrap.slot:text\na,{text}\n").stdout


def test_a_field_gets_the_type_that_the_template_has(tmp_path):
    manifest = tmp_path / "set.yaml"
    manifest.write_text(WITHOUT_HOSTS.replace("user: admin", "user: admin\n          fast: false"))
    given = "name,infrastructure.user,infrastructure.fast\na,1000,Yes\n"
    [host] = json.loads(run("hosts", "-", "--into", manifest, "-o", "json", given=given).stdout)["spec"]["hosts"]
    assert json.dumps(host["infrastructure"]) == '{"user": "1000", "fast": true}'
    with pytest.raises(ConfigError, match="line 2"):
        run("hosts", "-", "--into", manifest, given=given.replace("Yes", "maybe"))
    told = run("hosts", "-", "--into", manifest, "-c", "infrastructure.user=infrastructure.user:int", given=given)
    assert any("warning" in line and "infrastructure.user" in line for line in told.stderr.splitlines())


@pytest.mark.parametrize("end", ["", "  adopt: true  # why not", "  adopt: true\n# the end\n---\nkind: Other\n"])
def test_a_set_without_a_list_gets_one(tmp_path, end):
    manifest = tmp_path / "set.yaml"
    manifest.write_text(before := WITHOUT_HOSTS + end)
    run("hosts", "-", "--into", manifest, given=PLAIN)
    assert list(yaml.safe_load_all(manifest.read_text()))[1]["spec"]["hosts"] == HOSTS
    assert set(before.splitlines()) <= set(manifest.read_text().splitlines())


@pytest.mark.parametrize(
    ("one", "other", "same"),
    [
        (",gw.example.com,", ",GW.example.com,22", True),
        (",192.0.2.9,", ",192.0.2.9/24,", True),
        (",192.0.2.9,2201", ",192.0.2.9,2202", False),
        ("007,192.0.2.8,", "007,192.0.2.9,", True),
        ("sn1,192.0.2.9,", "sn2,192.0.2.9,", False),
        ("sn1,192.0.2.9,", ",192.0.2.9,", True),
        (",,", ",,", False),
    ],
)
def test_two_rows_that_mean_one_server_are_named(one, other, same):
    given = f"name,hostID,infrastructure.address,infrastructure.port\na,{one}\nb,,192.0.2.1,\nc,{other}\n"
    result = run("hosts", "-", given=given)
    assert ("lines 2 and 4" in result.stderr) is same
    assert yaml.safe_load(result.stdout)["spec"]["hosts"][0].get("hostID", "") == one.partition(",")[0]


def test_the_port_of_the_template_counts_for_the_identity_of_a_server(tmp_path):
    manifest = tmp_path / "set.yaml"
    manifest.write_text(EXAMPLE.read_text().replace("port: 22\n", "port: 2200\n"))
    given = "name,infrastructure.address,infrastructure.port\na,gw,\nb,gw,22\nc,gw,2200\n"
    told = run("hosts", "-", "--into", manifest, given=given).stderr
    assert ("lines 2 and 3" in told, "lines 2 and 4" in told) == (False, True)


def test_a_copied_row_with_its_own_id_is_named():
    given = "name,hostID,infrastructure.address\nlab-1,S1,192.0.2.41\nlab-2,S2,192.0.2.41\nlab-3,S3,192.0.2.43\n"
    [warning] = [line for line in run("hosts", "-", given=given).stderr.splitlines() if "warning" in line]
    assert "line 3: lab-1 and lab-2" in warning


@pytest.mark.parametrize("status", ["Retired", "broken", "außer Betrieb"])
def test_a_row_with_any_status_but_active_is_lent_only_if_it_is_chosen(status):
    given = f"name,Status\nlab-1,ACTIVE\nlab-2,\nlab-3,{status}\n"
    with pytest.raises(ConfigError, match="line 4: "):
        run("hosts", "-", given=given)
    assert "lab-3" in run("hosts", "-", "--where", f"Status={status}", given=given).stdout


NETBOX = """Name,Status,Tenant,Site,Location,Rack,Role,Manufacturer,Type,IP Address
gpu-1,Active,,Basel,,R1,Server,Acme,X2,198.51.100.7/24
gpu-2,Offline,,Basel,,R1,Server,Acme,X2,198.51.100.8/24
GPU-3,Staged,,Basel,,R2,Server,Acme,X2,2001:db8::9/64
Unnamed device,Active,,Basel,,R2,Patch Panel,Acme,P48,
"""


@pytest.mark.parametrize(
    "where", [("status=active", "Status=Staged", "Role=Server"), ("Status!=Offline", "IP Address!=")]
)
def test_the_export_of_netbox_is_filtered_and_loses_its_prefix_lengths(where):
    flags = ("-c", "IP Address=infrastructure.address", *(f"--where={each}" for each in where))
    result = run("hosts", "-", *flags, given=NETBOX)
    assert yaml.safe_load(result.stdout)["spec"]["hosts"] == [
        {"name": "gpu-1", "infrastructure": {"address": "198.51.100.7"}},
        {"name": "gpu-3", "infrastructure": {"address": "2001:db8::9"}},
    ]
    assert all(each in result.stderr for each in ("line 3", "Offline", "line 5"))


def test_devices_that_are_not_active_and_filters_that_cannot_match_are_named():
    with pytest.raises(ConfigError, match=r"lines 3-4: .*--where Status=Active"):
        read(NETBOX, "--where", "Role=Server")
    assert "Ofline" in run("hosts", "-", "--where", "Role=Server", "--where", "Status!=Ofline", given=NETBOX).stderr
    with pytest.raises(ConfigError, match='did you mean "Status"'):
        read(NETBOX, "--where", "State=Active")


@pytest.mark.parametrize(
    ("old", "new"),
    [("  template:", "  maxstarting: 2\n  template:"), ("handback:", "handBack:"), ("labels: {rack", "lables: {rack")],
)
def test_a_preview_refuses_a_misspelt_field_of_a_set(old, new):
    with pytest.raises(ConfigError, match=f"{new.split(':')[0].strip()}: there is no such field"):
        run("timeline", "-f", "-", given=EXAMPLE.read_text().replace(old, new))


def test_the_advice_for_a_number_that_should_be_text_keeps_its_digits():
    with pytest.raises(ConfigError, match="quotes") as caught:
        run("timeline", "-f", "-", given=EXAMPLE.read_text().replace("rack: a", "rack: 017"))
    assert '"15"' not in str(caught.value)


def test_a_preview_names_a_duplicate_host_and_a_missing_schedule():
    with pytest.raises(ConfigError, match="lab-2 is there twice"):
        run("timeline", "-f", "-", given=EXAMPLE.read_text().replace("lab-3", "lab-2"))
    with pytest.raises(ConfigError, match="TimeBasedSpotSchedule/lab-nights"):
        run("timeline", "-f", "-", given=EXAMPLE.read_text().partition("---")[2])


@pytest.mark.parametrize(
    ("where", "names"), [("Tags!=Keep", "ac"), ("Tags=gpu", "ab"), ("Note!=broken", "bc"), ("Note=ok", "b")]
)
def test_a_filter_sees_the_entries_of_a_list(where, names):
    given = 'name,Tags,Note\na,gpu,"ok; broken"\nb,"gpu,keep",ok\nc,keeper,\n'
    assert [host["name"] for host in read(given, "--where", where)] == list(names)


def test_a_filter_on_a_title_that_two_columns_have_is_refused():
    with pytest.raises(ConfigError, match=r"line 1: .*State"):
        read("name,State,State\na,on,off\n", "--where", "State=on")


@pytest.mark.parametrize("address", ["192.0.2.300", "192.000.002.010", "192.0.2", "192.0.2.1-9", "N/A", "?"])
def test_what_is_neither_an_address_nor_a_name_is_refused(address):
    with pytest.raises(ConfigError, match="line 2"):
        read(f"name,infrastructure.address\na,{address}\n")


@pytest.mark.parametrize(
    ("field", "usual", "odd"),
    [
        ("infrastructure.address", "192.0.2.1/24", "DHCP"),
        ("hostID", "SN-1", "4.71123E+13"),
        ("hostID", "SN-1", "Default string"),
        ("labels.slot", "3-14-1", "14-Mar"),
    ],
)
def test_a_value_that_is_probably_not_meant_is_named(field, usual, odd):
    said = run("hosts", "-", given=f"name,{field}\na,{usual}\nb,{odd}\n").stderr
    assert re.findall(r"warning: .*(lines? [-0-9]+)", said) == ["line 3"]


@pytest.mark.parametrize(
    ("addresses", "named"),
    [("192.0.2.1 DHCP tbd", True), ("192.0.2.1 b.example.com c.example.com", False), ("ash elm oak", False)],
)
def test_single_words_beside_an_ip_address_are_named_even_if_they_are_the_majority(addresses, named):
    rows = "".join(f"host-{number},{address}\n" for number, address in enumerate(addresses.split()))
    assert ("warning" in run("hosts", "-", given=f"name,infrastructure.address\n{rows}").stderr) is named


def test_hosts_that_lose_a_field_or_get_another_server_are_named(tmp_path):
    manifest = shutil.copy(EXAMPLE, tmp_path)
    before = "name,hostID,infrastructure.address\nash,S1,192.0.2.1\nelm,S2,192.0.2.2\noak,S3,192.0.2.3\n"
    run("hosts", "-", "--into", manifest, given=before)
    assert "warning" not in run("hosts", "-", "--into", manifest, given=before).stderr
    said = run("hosts", "-", "--into", manifest, given=before.replace("S1", "").replace("2.3", "2.9")).stderr
    assert re.findall(r"warning: (\S+) .*(ash|elm|oak)", said) == [("hostID", "ash"), ("infrastructure.address", "oak")]


def test_owners_are_lists_of_users_and_groups_and_a_column_owner_grants_nothing():
    given = 'name,Owners,owners.groups,Owner\na,"ana@example.com, 1007; bo",,Ana\nb,,"cn=lab,ou=staff;ml",\nc,,,Cy\n'
    assert read(given) == [
        {"name": "a", "owners": {"users": ["ana@example.com", "1007", "bo"]}},
        {"name": "b", "owners": {"groups": ["cn=lab,ou=staff", "ml"]}},
        {"name": "c"},
    ]


@pytest.mark.parametrize(
    "cell",
    [
        "ops@example.com / lab@example.com",
        "ops@example.com lab@example.com",
        "ops@example.com_x000D_lab@example.com",
        "Desk, Ops <ops@example.com>, Desk, Lab <lab@example.com>",
        "ops@example.com, The Lab <lab@example.com>",
    ],
)
def test_mail_addresses_are_read_however_they_are_listed(cell):
    assert read(f'name\tpriority\towners\na\t1\t"{cell}"\n')[0]["owners"]["users"] == [
        "ops@example.com",
        "lab@example.com",
    ]


@pytest.mark.parametrize(
    ("column", "sound", "doubtful"),
    [
        ("owners", "u17, u18", "Surname, Forename"),
        ("owners", "oidc:ops@example.com", "surname, forename"),
        ("owners", "https://example.com/id#7", "u17/u18"),
        ("owners", "CN=Night Desk,OU=Staff", "Night Desk"),
        ("owners", "ops@example.com", "ops@example.com and lab@example.com"),
        ("owners.groups", "Lab Staff, Physics", "optics / physics"),
        ("infrastructure.address", "2001:db8::7", "[2001:db8::9]:830"),
        ("infrastructure.address", "elm.example.com", "root@oak.example.com"),
        ("infrastructure.address", "elm", "ssh://oak"),
        ("infrastructure.address", "elm", "198.51.100.x"),
    ],
)
def test_only_the_doubtful_cell_gets_a_warning(column, sound, doubtful):
    given = f"name\thostID\t{column}\na\tS1\t{sound}\nb\tS2\t{doubtful}\nc\tS3\t{sound}\n"
    said = run("hosts", "-", given=given).stderr
    assert re.findall(rf"warning: .*lines? ([-\d, ]+): {column}", said) == ["3"]


@pytest.mark.long
def test_a_huge_file_is_refused_unless_a_filter_picks_from_it():
    given = "name,Site\nelm,Bern\n" + "other,Genf\n" * 20_000
    with pytest.raises(ConfigError, match="20,000 rows"):
        read(given)
    assert read(given, "--where", "Site=Bern") == [{"name": "elm"}]
    assert read(given.replace("other,Genf", ",")) == [{"name": "elm"}]


def test_a_column_gives_hosts_their_own_schedules(tmp_path):
    manifest = tmp_path / "set.yaml"
    [hosts_set] = [each for each in yaml.safe_load_all(WITHOUT_HOSTS) if each["kind"] == "ScheduledMachineSet"]
    tide = {"apiVersion": "spotschedules.5spot.finos.org/v2", "kind": "Tide", "name": "low"}
    weekly = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "TimeBasedSpotSchedule", "name": "early"}
    hosts_set["spec"]["template"]["spec"]["schedule"] = tide
    manifest.write_text(yaml.safe_dump(hosts_set))
    given = "name,Schedule\nash,Early\nelm,tbss/early\noak,\n"
    run("hosts", "-", "--into", manifest, given=given)
    written = yaml.safe_load(manifest.read_text())["spec"]["hosts"]
    assert [host.get("schedule") for host in written] == [tide | {"name": "early"}, weekly, None]
    assert read(given)[0]["schedule"] == weekly


@pytest.mark.parametrize("cell", ["not on Fridays", "19:00-06:00", "24/7", "N/A"])
def test_hours_in_place_of_a_schedules_name_are_refused(cell):
    with pytest.raises(ConfigError, match='line 2, column "Schedule"'):
        read(f"name,Schedule\nash,{cell}\n")
    assert read(f"name,Schedule\nash,{cell}\n", "-c", "Schedule=") == [{"name": "ash"}]


@pytest.mark.parametrize("pasted", ["\u202a{}\u202c", "\u200e{}", "\u2068{}\u2069 ", "{}\u200d", "{}\u3000"], ids=ascii)
def test_what_cannot_be_seen_in_a_pasted_cell_is_dropped(pasted):
    sheet = "{},owners,infrastructure.address\nlab-1,ana@example.com;{},{}\n"
    cells = ("name", "ben@example.com", "192.0.2.1")
    assert read(sheet.format(*map(pasted.format, cells))) == read(sheet.format(*cells))


def test_an_accent_that_is_stored_apart_joins_its_letter():
    assert read("name,owners.groups\na,Bu\u0308ro\n")[0]["owners"] == {"groups": ["B\xfcro"]}


def test_a_joiner_that_is_part_of_a_word_stays():
    group = "دانش\u200cجو"
    assert read(f"name,owners.groups\na,{group}\n")[0]["owners"] == {"groups": [group]}


@pytest.mark.parametrize(
    ("cell", "word"), [("spa\u0308ter", "später"), ("not\xa0now", "not now"), ("no", "\u200eno")], ids=ascii
)
def test_where_excludes_a_cell_that_looks_like_its_word(cell, word):
    assert read(f"name,Use\na,yes\nb,{cell}\n", "--where", f"Use!={word}") == [{"name": "a"}]


def test_a_title_in_capitals_is_the_field_that_is_known_by_those_letters(tmp_path):
    header, rows = PLAIN.replace("labels.rack", "hostID").split("\n", 1)
    assert read(f"{header.upper()}\n{rows}") == read(f"{header.title()}\n{rows}") == read(f"{header}\n{rows}")

    host = {"name": "a", "labels": {"rack": "r1"}, "bootstrap": {"k0sInstallDir": "/opt"}}
    (file := tmp_path / "set.yaml").write_text(f"{WITHOUT_HOSTS}  hosts: [{json.dumps(host)}]\n")
    sheet = "NAME,LABELS.RACK,BOOTSTRAP.K0SINSTALLDIR:TEXT\na,r2,/srv\n"
    assert json.loads(run("hosts", "-", "--into", file, "-o", "json", given=sheet).stdout)["spec"]["hosts"] == [
        {"name": "a", "labels": {"rack": "r2"}, "bootstrap": {"k0sInstallDir": "/srv"}}
    ]


@pytest.mark.parametrize("title", ["Serial Number", "Serial", "S/N", "Service Tag"])
def test_a_column_of_serial_numbers_is_offered_for_the_host_id(title):
    sheet = f"name,Room,{title}\na,7,SN-1\n"
    [flag] = re.findall(r'--column "(.*)"', run("hosts", "-", given=sheet).stderr)
    assert read(sheet, "--column", flag) == [{"name": "a", "hostID": "SN-1"}]
