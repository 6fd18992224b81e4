import itertools
import shutil

import pytest

from support.apt_repository import PROGRAMS

from .server import Server, make_template


@pytest.fixture(scope="session")
def template(tmp_path_factory):
    if missing := [name for name in PROGRAMS if shutil.which(name) is None]:
        pytest.skip(f"needs {', '.join(missing)}")
    folder = tmp_path_factory.mktemp("servers")
    make_template(folder)
    return folder


@pytest.fixture
def new_server(template, tmp_path):
    numbers = itertools.count(1)
    return lambda: Server(template, tmp_path / f"server-{next(numbers)}")


@pytest.fixture
def server(new_server):
    return new_server()


@pytest.fixture(scope="session")
def _prepared_root(template, tmp_path_factory):
    original = Server(template, tmp_path_factory.mktemp("prepared") / "server")
    original.succeed("apply")
    return original.root


@pytest.fixture
def prepared(template, _prepared_root, tmp_path):
    """A server after an `apply` with the guide's options. A copy takes a fraction of the time of another run."""
    return Server(template, tmp_path / "prepared", copy_of=_prepared_root)
