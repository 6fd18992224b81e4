name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

# Not by github.workflow, which is the caller's name in a release: both would then wait for the same group.
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  all:
    name: Stage ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - {stage: unit, programs: false}
          - {stage: lowest, programs: false}
          - {stage: system, programs: true}
          - {stage: real, programs: true}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba/micromamba
          init-shell: none
      - name: Prepare the runner for the test hosts, which need root and whose flanneld needs br_netfilter
        run: |
          sudo modprobe br_netfilter
          sudo --set-home git config --global --add safe.directory "$PWD"
          echo "$RUNNER_TEMP/micromamba" >>"$GITHUB_PATH"
      - name: Restore the built programs
        id: programs
        if: matrix.programs
        uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ~/.cache/fivespot
          key: programs-${{ runner.arch }}-${{ hashFiles('tools/controlplane/**', 'tools/testhosts/*.py', 'tools/release/programs.py') }}
      - name: Build the programs
        if: matrix.programs && steps.programs.outputs.cache-hit != 'true'
        run: |
          sudo --set-home env "PATH=$PATH" "XDG_CACHE_HOME=$HOME/.cache" .ci/run build
          sudo chown -R "$USER" "$HOME/.cache"
      # Before the tests, so that a failing test does not cost the next run another build.
      - name: Save the built programs
        if: matrix.programs && steps.programs.outputs.cache-hit != 'true'
        uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ~/.cache/fivespot
          key: ${{ steps.programs.outputs.cache-primary-key }}
      - name: Run the stage
        run: sudo --set-home env CI=true "PATH=$PATH" "XDG_CACHE_HOME=$HOME/.cache" .ci/run ${{ matrix.stage }}
      - name: Let the runner read the results
        if: always()
        run: sudo chown -R "$USER" .
      - name: Keep the tests' times and the servers' logs
        if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: results-${{ matrix.stage }}
          path: |
            .cache/junit
            .cache/control-plane-logs
          include-hidden-files: true
          if-no-files-found: ignore

  unit:
    name: Unit tests without root on Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14"]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: ${{ matrix.python }}
          cache: pip
          cache-dependency-path: requirements/dev.txt
      - run: ./dev test --no-skips

  laptop:
    name: The commands on ${{ matrix.system }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 15
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.13"
      - run: python -m pip install ".[testing]" pytest-timeout
      - run: python -m pytest --noconftest tests/system/laptop
      - name: Play the demo's night
        if: runner.os == 'macOS'
        run: ./dev demo --scenario lab --headless --for 2m
