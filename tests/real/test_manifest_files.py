"""``-f`` reads the same objects from a file as the real kubectl."""

import json

import pytest

from fivespot.cli.shared.documents import read_objects

HEAD = "apiVersion: example.org/v1\nkind: Sample\nmetadata: {name: a}\n"
OBJECT = {"apiVersion": "example.org/v1", "kind": "Sample", "metadata": {"name": "a"}, "spec": ["\N{ROCKET}", 1e3, 0.5]}
JSON = json.dumps(OBJECT)
SPECS = [
    *(
        "[=, <<, ~, Null, y, on, Off, 18:30, 2027-01-01, 1_000, 0x1F, 0x_, 0b11, 0o17, 017, 089, 1e3, -.5, +1, 1.2.3]",
        "=",
    ),
    *("a\t# comment", "\n  a:\t1\t\n  b: [1,\t2]", "one\ttwo", "|\n  a\n  \tb", "\n  - a\n  -\n  - b"),
    *(
        "!Ref name",
        "!Join [a, 1]",
        "!Map {a: 1}",
        "!!binary aGVsbG8=",
        "!!str 1",
        "!!timestamp 2027-01-01",
        "!!set {a, b}",
    ),
    *("[&a 1, *a, &a 2, *a]", "{a: &a {x: 1}, b: {<<: *a, y: 2}}", "{a: 1, a: 2}", "{1: a, 1.5: b, no: c, =: d}"),
    *('"\\u00e4\\x41\\t"', "[http://a/b, a:b]", "9" * 400, "a\n..."),
]
FILES = {
    "values": "---\n".join(f"{HEAD}spec: {spec}\n" for spec in SPECS).encode(),
    "separators": f"\ufeff--- # a\n{HEAD}---#b\n{HEAD}---\t\n\n---\r\n\ufeff{HEAD}---".encode(),
    "Latin-1": f"# Zürich\n{HEAD}spec: Genève\n".encode("latin-1"),
    "PowerShell": f"{HEAD}spec: |\n  a\n  ü\n".replace("\n", "\r\n").encode("utf-16"),
    "JSON with tabs": ("\t" + json.dumps(OBJECT, indent="\t") + "\n\t").encode(),
    "JSON stream": f"{JSON}{JSON}\r\n{JSON}".encode(),
    "JSON, then YAML": f"{JSON}\n---\n{HEAD}".encode(),
    "flow style": b"{apiVersion: example.org/v1, kind: Sample, metadata: {name: a},}",
    "list of one kind": b"apiVersion: example.org/v1\nkind: SampleList\nitems: [{metadata: {name: a}}]",
}


@pytest.mark.parametrize("content", FILES.values(), ids=FILES)
def test_a_file_gives_the_objects_that_kubectl_reads(kubectl, tmp_path, content):
    path = tmp_path / "file.yaml"
    path.write_bytes(content)
    printed = kubectl("patch", "--local", "-f", str(path), "--type=merge", "-p", "{}", "-o", "json")
    expected = json.loads("[" + printed.replace("\n}\n{", "\n},{") + "]")
    assert read_objects([str(path)], lambda warning: None) == expected
