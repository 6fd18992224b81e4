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
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: |
            3.13
            3.11
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba/micromamba
          init-shell: none
      - name: Cache the built programs
        uses: actions/cache@v4
        with:
          path: ~/.cache/fivespot
          key: programs-${{ runner.arch }}-${{ hashFiles('tools/controlplane/**', 'tools/testhosts/programs.py', 'tools/release/programs.py') }}
      - name: Run the checks as root, which the real node needs
        run: |
          sudo --set-home git config --global --add safe.directory "$PWD"
          sudo --set-home env CI=true "PATH=$RUNNER_TEMP/micromamba:$PATH" "XDG_CACHE_HOME=$HOME/.cache" .ci/run
      - name: Let the runner read the cache and the logs
        if: always()
        run: sudo chown -R "$USER" . "$HOME/.cache"
      - name: Keep the servers' logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: control-plane-logs
          path: .cache/control-plane-logs
          include-hidden-files: true
          if-no-files-found: ignore

  fast:
    name: Fast tests without root on Python ${{ matrix.python }}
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
      - run: ./dev test --no-skips

  laptop:
    name: The plugin on ${{ matrix.system }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 15
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - run: python -m pip install ".[testing]" pytest-timeout
      - run: python -m pytest --noconftest tests/laptop
