name: Simulations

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
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      # Each run has seeds of its own. A day that fails prints the command that replays it.
      - run: ./dev simulate ${{ matrix.flag }} --seeds 300 --from $((1000000 + 300 * GITHUB_RUN_NUMBER)) --jobs "$(nproc)"
