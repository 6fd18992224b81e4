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
    name: Stage ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - {stage: fast, programs: false}
          - {stage: lowest, programs: false}
          - {stage: server, programs: true}
          - {stage: e2e, programs: true}
          - {stage: costly, programs: true}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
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
        uses: actions/cache/restore@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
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
        uses: actions/cache/save@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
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
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: results-${{ matrix.stage }}
          path: |
            .cache/junit
            .cache/control-plane-logs
          include-hidden-files: true
          if-no-files-found: ignore

  fast:
    name: Fast tests without root on Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14"]
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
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
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.13"
      - run: python -m pip install ".[testing]" pytest-timeout
      - run: python -m pytest --noconftest tests/laptop
