"""The command of the manual that gives all servers back."""

from support.doc_pages import blocks_run_by
from support.transcript import DOCS


def test_all_servers_of_the_namespace_go_back(rig):
    [block] = blocks_run_by(DOCS / "guides/handback.md", "tests/system/cli/test_operations_page.py")
    other = rig.named("db")
    other.create("hours")
    rig.wait(30)
    assert (rig.is_up, other.is_up) == (True, True)
    command = block.steps[0].script.removeprefix("kubectl fivespot ").replace("lending", rig.namespace)
    assert rig.run(command).exit_code == 0
    rig.wait(60)
    assert (rig.find_machine(), other.find_machine()) == (None, None)
