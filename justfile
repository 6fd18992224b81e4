# The recipes of the checkout; `./dev RECIPE` sets up .venv first.

set shell := ["bash", "-euo", "pipefail", "-c"]
set positional-arguments

export PATH := justfile_directory() / ".venv/bin:" + env("PATH")
export PYTHONPATH := justfile_directory() / "tools"

# Tests start hundreds of interpreters; without cached bytecode each compiles the package again.
unexport PYTHONDONTWRITEBYTECODE

# More workers than two cores, because tests wait, most of all on a real server; each control plane takes about 1 GB.
jobs := env("FIVESPOT_TEST_JOBS", "3")
server_jobs := env("FIVESPOT_TEST_JOBS", "4")

# List the recipes
default:
    @just --justfile "{{ justfile() }}" --list --unsorted

# Make .venv (what ./dev does before anything else)
setup:
    @./dev setup

# Run a demo of the whole system in one process (--headless --for 40s for scripts)
demo *ARGS:
    @exec fivespot demo "$@"

# Bring up a machine on real Kubernetes and Cluster API, without a cloud, until Ctrl-C
sandbox *ARGS:
    @PYTHONPATH="$PYTHONPATH:tests" exec python -m support.sandbox "$@"

# Build the documentation into site/ and check its links (--serve to read it)
docs *ARGS:
    @python tests/support/doc_commands.py
    @exec python -m docsite "$@"

# Everything that has to pass (about 14 minutes on two cores); --order-seed N changes the order, arguments go to pytest
test *ARGS:
    #!/usr/bin/env bash
    set -euo pipefail
    recipe() { "{{ just_executable() }}" --justfile "{{ justfile() }}" "$@"; }
    export FIVESPOT_TEST_SUMMARY="$PWD/.cache/test-summary.txt"
    mkdir -p .cache && : >"$FIVESPOT_TEST_SUMMARY"
    # mypy leaves a core idle. Compile the tests there once, or every worker of a fresh checkout would.
    test -d tests/unit/__pycache__ || pytest tests --collect-only >/dev/null 2>&1 &
    trap wait EXIT
    recipe lint
    wait
    recipe unit "$@"
    recipe browser "$@"
    code=0
    if recipe build-controlplane; then
        recipe embedded "$@"
        recipe server "$@"
    else
        echo "left out: every test on a server; kubectl and the control plane cannot be built here" >>"$FIVESPOT_TEST_SUMMARY"
        code=1
    fi
    cat "$FIVESPOT_TEST_SUMMARY"
    PYTHONPATH="$PYTHONPATH:tests" python -m support.contract_page
    exit $code

# Checks that take longer (simulation, mutants, order, comparison); results go to docs/proofs (--help for options)
prove *ARGS:
    @PYTHONPATH="$PYTHONPATH:tests" exec nice python -m proofs "$@"

# Style, types, import directions (20 s)
lint:
    ruff check .
    ruff format --check .
    mypy fivespot tools benchmarks examples hatch_build.py
    lint-imports --no-cache

# Tests that need no server (three minutes)
unit *ARGS:
    pytest tests/unit tests/simulation -n {{ jobs }} --dist worksteal "$@"

# The web UI in Chromium, where that is installed (--long adds what ./dev prove ui runs)
browser *ARGS:
    pytest tests/browser "$@"

# tests/server on the embedded API server, the contract's tests in virtual time (a minute; --long adds slow ones)
embedded *ARGS:
    pytest tests/server --server embedded -n {{ jobs }} --dist loadfile "$@"

# Not sorted by size: files with a single test would come last, and they take longest.
# Tests on the real control plane, those with the real Cluster API included (9 minutes; --long adds slow ones)
server *ARGS: build-controlplane
    pytest tests/server -m alone "$@" || test $? = 5 # no tests selected
    pytest tests/e2e tests/server tests/apiserver -m "not alone" -n {{ server_jobs }} --dist loadfile --no-loadscope-reorder "$@"

# Tests with the real Cluster API alone (3 minutes; FIVESPOT_CLUSTER_API_VERSION=1.10.7 takes an older one)
e2e *ARGS: build-controlplane
    pytest tests/e2e -n {{ jobs }} --dist loadfile "$@"

# Build the control plane, Cluster API, a Go client and, as root, test hosts once per machine (11 to 14 minutes; nothing when they are there)
build-controlplane:
    @python -m controlplane build
    @python -m testhosts
    @python -m release helm >/dev/null

# Start a real control plane and print its kubeconfig, until Ctrl-C (--help for options)
controlplane *ARGS:
    @exec python -m controlplane "$@"

# Write manifests/crds from the models
crds:
    fivespot crds --output manifests/crds
    @python -m release manifests

# Update the chart and the generated layouts after a change in manifests/
manifests:
    @python -m release manifests

# Build the container image and its SBOMs without a container engine (--help for options)
image *ARGS:
    @exec python -m release image "$@"

# Write the dashboard, the alerts and docs/metrics.md from tools/monitoring/metrics.yaml
monitoring: && manifests
    @python -m monitoring

# Write the exchange calendars from their sources, in an environment of its own (a minute; --help for options)
exchanges *ARGS:
    @uv venv --quiet --allow-existing --python .venv/bin/python .cache/exchanges
    @uv pip sync --quiet --require-hashes --python .cache/exchanges requirements/runtime.txt requirements/exchanges.txt
    @.cache/exchanges/bin/python -m exchanges "$@"

# Record the release in tests/releases, which all later ones are held to (--help for options)
record *ARGS:
    @exec python -m compat "$@"

# Build the source distribution and the wheel into dist/ (FIVESPOT_SOURCE_URL adds the project's URLs)
package:
    python -m hatchling build

# Run random days of the whole system, about a second each (--help for options)
simulate *ARGS:
    @PYTHONPATH="$PYTHONPATH:tests" exec nice python -m simulation "$@"

# Measure (see benchmarks/)
bench *ARGS:
    python -m benchmarks "$@"

# Format, and fix lint findings that can be fixed
fmt:
    ruff check --fix-only .
    ruff format .

# Lock the dependencies again: hashes only, so that no package index is named
lock *ARGS:
    uv pip compile {{ compile }} pyproject.toml --extra tls --extra uvloop -o requirements/runtime.txt "$@"
    uv pip compile {{ compile }} pyproject.toml requirements/dev.in --all-extras -c requirements/runtime.txt -o requirements/dev.txt "$@"
    uv pip compile {{ compile }} requirements/build.in -c requirements/dev.txt -o requirements/build.txt "$@"
    uv pip compile {{ compile }} requirements/go.in -o requirements/go.txt "$@"
    uv pip compile {{ compile }} requirements/exchanges.in -c requirements/runtime.txt -o requirements/exchanges.txt "$@"
    uv pip compile {{ compile }} requirements/docs.in -o requirements/docs.txt "$@"

compile := "--quiet --universal --python-version 3.11 --generate-hashes --no-header --no-annotate --no-emit-index-url --no-emit-find-links"
