"""B9.9: what ``why`` says of a server that waits for k0smotron's clean-up."""

import json

import pytest

HANGS = {"deleteAfterSeconds": 86_400}


def why(lab, name):
    answer = json.loads(lab.run(f"why {name} -o json"))
    return answer["headline"], [each["code"] for each in answer["remedies"]]


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B9.9")
@pytest.mark.parametrize(("guard", "overdue"), [(False, "07:01"), (True, "07:10")])
@pytest.mark.parametrize("others", [4, 5])
def test_an_overdue_hand_back_names_the_servers_that_occupy_every_worker(lab, guard, overdue, others):
    lab.until(2, "06:00")
    lab.lend(*[HANGS] * (others + 1), {}, enforceOnHost=guard)
    lab.until(2, "06:55")
    assert "lab-2" not in why(lab, "lab-1")[0]
    lab.until(2, overdue)
    headline, remedies = why(lab, "lab-1")
    named = [number for number in range(2, 8) if f"default/lab-{number}" in headline]
    assert named == ([2, 3, 4, 5, 6] if others == 5 else [])
    assert (remedies[0] == "CheckProvider") == (others == 5)
