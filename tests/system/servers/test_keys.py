"""A run of `prepare-server` never widens the access of the cluster's key, and keeps other keys."""

import pytest

from .server import HOME, KEY, RECORD

KEYS = f"{HOME}/.ssh/authorized_keys"
NEW = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINewForTests"
BACKUP = r'command="echo \"a, b\" ssh-rsa from=x",no-pty ssh-rsa AAAAB3NzaBackup backup'


def test_limits_comments_and_other_keys_stay_as_they_are(prepared):
    written = f'# Ask Ana\n{BACKUP}\n\n  no-agent-forwarding,from="192.0.2.0/24"\t{KEY} the cluster'
    prepared.write(KEYS, written)
    assert "Doing" not in prepared.succeed("apply")
    assert prepared.read(KEYS) == written


def test_a_new_key_gets_the_limits_of_the_former_one_which_stays_until_it_is_removed(prepared):
    limits = 'restrict,from="192.0.2.0/24,!192.0.2.9"'
    prepared.write(KEYS, f"{BACKUP}\n{limits} {KEY}")
    prepared.succeed("apply", f"--key={NEW}")
    assert prepared.read(KEYS) == f"{BACKUP}\n{limits} {KEY}\n{limits} {NEW}\n"
    prepared.refuses("apply", f"--remove-key={KEY}", naming="--remove-key", code=2)
    prepared.succeed("apply", f"--key={NEW}", f"--remove-key={KEY} ana@laptop")
    assert prepared.read(KEYS) == f"{BACKUP}\n{limits} {NEW}\n"


def test_a_key_of_an_earlier_release_passes_its_limit_on(server):
    server.prepare_as("0.11.0")
    server.write(KEYS, f'from="192.0.2.7" {KEY}\n{BACKUP}\n')
    server.succeed("apply", f"--key={NEW}", f"--remove-key={KEY}")
    assert server.read(KEYS) == f'{BACKUP}\nfrom="192.0.2.7" {NEW}\n'


@pytest.mark.long
def test_the_networks_of_a_key_follow_the_setting_and_outlast_it(server):
    server.succeed("apply", "--key-from=192.0.2.0/24", "--key-from=2001:db8::/32")
    assert server.read(KEYS) == f'from="192.0.2.0/24,2001:db8::/32" {KEY}\n'
    server.succeed("apply", "--key-from=10.0.0.0/8")
    for options in ((), ("--key-from=10.0.0.0/8",)):
        assert "Doing" not in server.succeed("apply", *options)
        assert server.read(KEYS) == f'from="10.0.0.0/8" {KEY}\n'


@pytest.mark.long(in_ci=[0, 2])
@pytest.mark.parametrize(
    ("written", "result"),
    [
        ("no-pty", 'no-pty,from="192.0.2.0/25"'),
        ('no-pty,FROM="10.0.0.1,192.0.2.0/24",no-user-rc', 'no-pty,from="192.0.2.0/25",no-user-rc'),
        ('from="192.0.2.7"', None),
        ('from="192.0.2.0/24,!192.0.2.9"', None),
        ('from="*.example.com"', None),
    ],
)
def test_a_limit_that_somebody_has_written_is_only_narrowed(prepared, written, result):
    prepared.write(KEYS, f"{written} {KEY} ours\n")
    assert ("Warning: key_from" in prepared.succeed("apply", "--key-from=192.0.2.0/25")) == (result is None)
    assert prepared.read(KEYS) == f"{result or written} {KEY} ours\n"
    prepared.succeed("apply", "--key-from=192.0.0.0/16")
    assert ("/16" in prepared.read(KEYS)) == (written == "no-pty")


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize(("guarded", "release"), [(False, None), (True, None), (True, "0.9.0"), (False, "0.11.0")])
def test_keys_and_nothing_else_change_on_a_lent_server(server, guarded, release):
    assert (server.prepare_as(release) if release else server.run("apply")).code == 0
    server.lend(guarded=guarded)
    lent = server.state()
    [keys] = [path for path in lent if path.endswith("/authorized_keys")]
    preview = server.run("check", f"--key={NEW}")
    assert (preview.code, "To do" in preview.output, server.state()) == (3, True, lent)

    assert server.run("apply", f"--key={NEW}", "--workstation=ana", "--kubernetes=1.35").code == 3
    assert server.read(keys) == f"{KEY}\n{NEW}\n"
    assert server.run("apply", f"--key={NEW}", f"--remove-key={KEY}").code == 3
    assert server.read(keys) == f"{NEW}\n"
    changed = {path for path, _ in server.state().items() ^ lent.items()}
    assert {path for path in changed if not path.startswith(RECORD)} == {keys}


def test_a_lent_server_whose_keys_cannot_change_does_not_count_as_done(server):
    server.write("/etc/passwd", "lending:x:1001:1001::/home/lending:/bin/sh\n")
    server.write("/home/lending/.ssh/authorized_keys", f"{KEY}\n")
    server.lend()
    server.refuses("apply", naming="lent", code=3)
    server.refuses("apply", f"--key={NEW}", naming="authorized_keys")
