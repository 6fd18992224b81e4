name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  all:
    name: Lint and all tests
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
          cache: pip
          cache-dependency-path: requirements/dev.txt
      - name: Cache the control plane
        uses: actions/cache@v4
        with:
          path: ~/.cache/fivespot
          key: programs-${{ runner.arch }}-${{ hashFiles('tools/controlplane/*.py', 'tools/release/programs.py') }}
      - run: .ci/run
      - name: Keep the servers' logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: control-plane-logs
          path: .cache/control-plane-logs
          include-hidden-files: true
          if-no-files-found: ignore

  unit:
    name: Unit tests on Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14"]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
          cache: pip
          cache-dependency-path: requirements/dev.txt
      - run: ./dev setup
      - run: .venv/bin/pytest tests/unit tests/simulation -n auto
