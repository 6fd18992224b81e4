"""``fivespot hosts`` on workbooks, and on random host lists as spreadsheets save them."""

import csv
import io
import re
import sys
import zipfile
from datetime import date

import pytest
from click.testing import CliRunner
from hypothesis import given, settings
from hypothesis import strategies as st
from openpyxl import Workbook
from openpyxl.cell.rich_text import CellRichText, TextBlock
from openpyxl.cell.text import InlineFont
from openpyxl.styles import Font

from fivespot.api.yaml_documents import load_documents
from fivespot.cli.main import cli
from fivespot.runtime import ConfigError


def read(saved, *flags):
    """Return the hosts as kubectl would read them, and the account."""
    result = CliRunner().invoke(cli, ["hosts", "-", *flags], input=saved, catch_exceptions=False)
    return load_documents(result.stdout, "output")[0]["spec"]["hosts"], result.stderr


def book(*rows):
    workbook = Workbook()
    for row in rows:
        workbook.active.append(row)
    return workbook


def saved(workbook):
    workbook.save(file := io.BytesIO())
    return file.getvalue()


def test_a_workbook_is_read_as_it_is_shown():
    workbook = book(
        ["name", "labels.rack", "bootstrap.slot", "Bought"], ["a", "r1", 7, date(2024, 3, 1)], ["b", None, 8]
    )
    sheet = workbook.active
    sheet.merge_cells("B2:B3")
    sheet["C2"].number_format = sheet["C3"].number_format = "000"
    hosts, _ = read(saved(workbook))
    assert [(host["labels"]["rack"], host["bootstrap"]["slot"]) for host in hosts] == [("r1", "007"), ("r1", "008")]


def marked(*struck, hidden=()):
    workbook = book(["name", "Lend", "Note"], ["a", "yes", "new"], ["b", "yes", "old"], ["c", "no", "old"])
    for cell in struck:
        workbook.active[cell].font = Font(strike=True)
    for line in hidden:
        workbook.active.row_dimensions[line].hidden = True
    return saved(workbook)


@pytest.mark.parametrize(("struck", "hidden"), [(["A3"], []), (["B3"], []), ([], [3])])
def test_a_row_that_is_struck_through_or_hidden_does_not_become_a_host(struck, hidden):
    with pytest.raises(ConfigError, match=r"line 3: .*(struck through|hidden)"):
        read(marked(*struck, hidden=hidden), "--where", "Lend=yes")


def test_a_struck_note_and_the_looks_of_a_row_that_is_left_out_do_not_matter():
    hosts, _ = read(marked("C3", "A4", hidden=[4]), "--where", "Lend=yes")
    assert hosts == [{"name": "a"}, {"name": "b"}]


@pytest.mark.parametrize("value", [date(2027, 1, 2), 1.3, 5254001234561234567, "=A2", "#REF!"])
def test_a_cell_whose_text_is_lost_is_refused(value):
    with pytest.raises(ConfigError, match=r'line 2, column "labels\.slot"'):
        read(saved(book(["name", "labels.slot"], ["a", value])))


def test_one_of_several_sheets_with_hosts_has_to_be_chosen():
    workbook = book(["Read me"])
    for title in ("Basel", "Bern"):
        sheet = workbook.create_sheet(title)
        sheet.append(["name"])
        sheet.append([f"{title}-1"])
        if title == "Basel":
            assert read(saved(workbook))[0] == [{"name": "basel-1"}]
    assert read(saved(workbook), "--sheet", "Bern")[0] == [{"name": "bern-1"}]
    for flags in ((), ("--sheet", "Genf")):
        with pytest.raises(ConfigError, match="Basel, Bern"):
            read(saved(workbook), *flags)


def test_a_damaged_workbook_and_a_missing_library_are_explained(monkeypatch):
    whole = saved(book(["name"], ["a"]))
    for damaged in (whole[:-40], whole[:100] + bytes(len(whole) // 2) + whole[100 + len(whole) // 2 :]):
        with pytest.raises(ConfigError, match="CSV"):
            read(damaged)
    monkeypatch.setitem(sys.modules, "openpyxl", None)
    with pytest.raises(ConfigError, match="pip install 'openpyxl"):
        read(whole)


COLUMNS = {
    "priority": st.integers(0, 255),
    "labels.rack": st.sampled_from(["a", "7", "010", "1e3", "0B1", "no", "1.30"]),
    "infrastructure.address": st.ip_addresses().map(str),
    "infrastructure.port": st.integers(1, 65535),
    "infrastructure.useSudo": st.booleans(),
    "bootstrap.serial": st.from_regex(r"[0-9]{1,18}", fullmatch=True),
    "bootstrap.note": st.sampled_from(["Müller, R.", 'a "b"', "x;y", "a|b", "k: v #1", "{x}", "null"]),
}
BLOCKS = st.lists(st.lists(st.fixed_dictionaries({}, optional=COLUMNS), min_size=1, max_size=4), min_size=1, max_size=3)


def nested(flat):
    host = {}
    for field, value in flat.items():
        part, _, key = field.partition(".")
        host[part] = host.get(part, {}) | {key: value} if key else value
    return host


def as_csv(rows, serial, random):
    """Return the file, and the flags that its encoding needs."""

    def shown(value):
        if isinstance(value, bool):
            return random.choice([("FALSE", "TRUE"), ("FALSCH", "WAHR")])[value]
        return random.choice(['="{}"', "'{}"]).format(value) if value in serial else value

    text, width = io.StringIO(), max(map(len, rows)) * random.randrange(2)
    quoting, ending = random.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]), random.choice(["\n", "\r\n", "\r"])
    writer = csv.writer(text, delimiter=random.choice(",;\t|"), quoting=quoting, lineterminator=ending)
    writer.writerows([*map(shown, row), *[""] * (width - len(row))] for row in rows)
    encoding = random.choice(["utf-8", "utf-8-sig", "utf-16", "cp1252"])
    return text.getvalue().encode(encoding), *(["--encoding", encoding] if encoding == "cp1252" else [])


@settings(max_examples=40)
@given(BLOCKS, st.randoms(use_true_random=True))
def test_a_list_comes_back_as_it_was_written_and_every_other_row_is_accounted_for(blocks, random):
    rows, expected, others = [], [], set()

    def maybe(row):
        if random.random() < 0.3:
            rows.append(row)
            others.update([len(rows)] * any(row))

    for block in blocks:
        titles = ["name", "priority", *sorted({field for flat in block for field in flat} - {"priority"})]
        random.shuffle(titles)
        maybe(["Servers of hall 2"])
        maybe([])
        rows.append([random.choice(["Name", "name", "Host Name"]) if each == "name" else each for each in titles])
        for flat in block:
            expected.append(nested(flat := {"name": f"h{len(expected)}", **flat}))
            rows.append([flat.get(title) for title in titles])
            maybe([f"# {rows[-1][0]}", *rows[-1][1:]])
        maybe(["Total", len(block)])
    serial = {flat["bootstrap.serial"] for block in blocks for flat in block if "bootstrap.serial" in flat}
    hosts, said = read(saved(book(*rows))) if random.random() < 0.25 else read(*as_csv(rows, serial, random))
    assert hosts == expected
    spans = re.findall(r"(\d+)(?:-(\d+))?", " ".join(re.findall(r"left out lines? ([-\d, ]+):", said)))
    assert {line for start, end in spans for line in range(int(start), int(end or start) + 1)} == others


@pytest.mark.parametrize("value", ["=Z9", "#N/A", date(2027, 3, 4)])
@pytest.mark.parametrize("where", ["Use!=trading", "Use=batch"])
def test_a_filter_does_not_judge_a_cell_whose_text_is_lost(value, where):
    file = saved(book(["name", "Use", "Site"], ["a", "batch", "Bern"], ["b", value, "Genf"], ["c", None, "Genf"]))
    with pytest.raises(ConfigError, match='line 3, column "Use"'):
        read(file, "--where", where)
    assert read(file, "--where", where, "--where", "Site=Bern")[0] == [{"name": "a"}]
    assert read(file, "--where", "Use=")[0] == [{"name": "c"}]


def test_a_hidden_sheet_with_hosts_is_named():
    workbook = book(["name"], ["a"])
    for title, first in (("Annex", "Hostname"), ("Lookups", "Racks")):
        sheet = workbook.create_sheet(title)
        sheet.append([first])
        sheet.append(["b"])
        sheet.sheet_state = "hidden"
    hosts, said = read(saved(workbook))
    assert (hosts, "Annex" in said, "Lookups" in said) == ([{"name": "a"}], True, False)
    assert read(saved(workbook), "--sheet", "Annex")[0] == [{"name": "b"}]


def test_a_correction_inside_a_cell_is_followed_with_a_warning():
    address = CellRichText(TextBlock(InlineFont(strike=True), "198.51.100.4"), " 198.51.100.5")
    owners = CellRichText("left; ", TextBlock(InlineFont(b=True), "stayed"))
    workbook = book(["name", "infrastructure.address", "owners"], ["a", address, owners])
    workbook.active["C2"].font = Font(strike=True)
    hosts, said = read(saved(workbook))
    assert hosts == [{"name": "a", "infrastructure": {"address": "198.51.100.5"}, "owners": {"users": ["stayed"]}}]
    assert re.findall(r'warning: .*line 2, column "(.*)"', said) == ["infrastructure.address", "owners"]


def test_only_values_count_for_the_size_of_a_sheet():
    workbook = book(["name"], ["a"])
    workbook.active["XFD900"].font = Font(italic=True)
    workbook.active.merge_cells("F1:F2")
    workbook.active.merge_cells("A70:A71")
    assert read(saved(workbook))[0] == [{"name": "a"}]
    workbook.active["XFD900"] = "stray"
    with pytest.raises(ConfigError, match="row 900"):
        read(saved(workbook))


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        (b"schemas.openxmlformats.org/spreadsheetml/2006", b"purl.oclc.org/ooxml/spreadsheetml", "Strict Open XML"),
        (b"</sheetData>", b"<row><c><v>1</v></c></row>" * 30_000 + b"</sheetData>", "20,000 rows"),
    ],
    ids=["strict", "long"],
)
def test_a_workbook_that_is_not_loaded_is_refused_with_the_cause(old, new, cause):
    edited = io.BytesIO()
    with zipfile.ZipFile(io.BytesIO(saved(book(["name"], ["a"])))) as source, zipfile.ZipFile(edited, "w") as target:
        for name in source.namelist():
            target.writestr(name, source.read(name).replace(old, new))
    with pytest.raises(ConfigError, match=cause):
        read(edited.getvalue())


@pytest.mark.parametrize(
    "element",
    ['<mergeCells><mergeCell ref="{}"/></mergeCells>', '<hyperlinks><hyperlink location="A1" ref="{}"/></hyperlinks>'],
    ids=["merged", "a link"],
)
def test_a_range_as_large_as_a_column_is_refused(element):
    def with_range(span):
        with zipfile.ZipFile(io.BytesIO(saved(book(["name"], ["lab-1"])))) as source:
            parts = {name: source.read(name) for name in source.namelist()}
        with zipfile.ZipFile(file := io.BytesIO(), "w") as archive:
            for name, part in parts.items():
                archive.writestr(name, part.replace(b"</sheetData>", f"</sheetData>{element.format(span)}".encode()))
        return file.getvalue()

    with pytest.raises(ConfigError, match="C1:C1048576"):
        read(with_range("C1:C1048576"))
    assert read(with_range("B1:Z1"))[0] == [{"name": "lab-1"}]
