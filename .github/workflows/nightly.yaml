name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  simulate:
    name: 300 new ${{ matrix.days }} days
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - {days: random, flag: ""}
          - {days: hand-back, flag: --handbacks}
          - {days: life, flag: --life}
          - {days: host, flag: --hosts}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.13"
      # Each run has seeds of its own. A day that fails prints the command that replays it.
      - run: ./dev simulate ${{ matrix.flag }} --seeds 300 --from $((1000000 + 300 * GITHUB_RUN_NUMBER)) --jobs "$(nproc)"

  prove:
    name: The tests that CI leaves to ./dev prove ${{ matrix.proof }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        proof: [long, embedded, newest]
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.11"
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba/micromamba
          init-shell: none
      - name: Restore the programs that CI has built
        uses: actions/cache/restore@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/fivespot
          key: programs-${{ runner.arch }}-${{ hashFiles('tools/controlplane/**', 'tools/testhosts/*.py', 'tools/release/programs.py') }}
      - name: Run the proof as root, which the test hosts need; their flanneld needs br_netfilter
        run: |
          sudo modprobe br_netfilter
          sudo --set-home git config --global --add safe.directory "$PWD"
          sudo --set-home env "PATH=$RUNNER_TEMP/micromamba:$PATH" "XDG_CACHE_HOME=$HOME/.cache" \
            ./dev build-controlplane prove ${{ matrix.proof }} --jobs 2
