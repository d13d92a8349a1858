# Each job runs some steps of .ci/run. The nightly run, tags and runs started by hand add those of `.ci/run release`.
# The steps are divided so that no job should need more than 30 minutes, even without cached builds. That is an estimate.
name: CI

on:
  push:
    branches: [main]
    tags: ["*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  change:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        steps:
          - lint types generated docs javascript metadata resolve
          - demo test quick
          - long --part 1/3
          - long --part 2/3
          - long --part 3/3
          - realtime
    uses: ./.github/workflows/steps.yml
    with:
      arguments: ${{ matrix.steps }}

  reference:
    name: files made on x86-64 Linux
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python scripts/tasks.py test
        env:
          GOSSAMER_MADE: ${{ github.workspace }}/build/made
      - uses: actions/upload-artifact@v7
        with:
          name: made
          path: build/made
          include-hidden-files: true

  systems:
    name: ${{ matrix.runner }}
    needs: reference
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-2025, macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/download-artifact@v8
        with:
          name: made
          path: build/made
      - run: python scripts/tasks.py demo
      - run: python scripts/tasks.py test
        env:
          GOSSAMER_MADE_ELSEWHERE: ${{ github.workspace }}/build/made

  starters:
    name: starters with ESP-IDF ${{ matrix.version }}
    strategy:
      fail-fast: false
      matrix:
        version: [v5.3.4, v5.5.4, v6.0.2] # the oldest, the recommended and the newest
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    container: espressif/idf:${{ matrix.version }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install Gossamer beside ESP-IDF's Python
        run: | # uv downloads our Python, and export.sh must go on finding the image's older one
          apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev python3-venv
          /usr/bin/python3 -m venv /tmp/uv && /tmp/uv/bin/pip install uv
          /tmp/uv/bin/uv venv /tmp/venv
          /tmp/uv/bin/uv pip install --python /tmp/venv --editable '.[hil]' pytest pytest-xdist pytest-timeout psutil hypothesis
      - name: Find ESP-IDF and its emulator, without which the tests would skip
        run: /tmp/venv/bin/python -c 'from gossamer.fleet.hardware.emulated.project import find_chip_tools; find_chip_tools()'
      - name: Link every starter, a test build, fleets at a broker and an experiment's node
        run: /tmp/venv/bin/python -m pytest tests/fleet/esp_idf/test_idf_builds.py
      - name: Boot a starter in Espressif's QEMU
        run: /tmp/venv/bin/python -m pytest tests/fleet/hardware/test_chip_real.py

  arduino:
    name: sketches with arduino-esp32 ${{ matrix.version }}
    strategy:
      fail-fast: false
      matrix:
        version: [3.1.3, 3.3.11, 4.0.0] # on ESP-IDF 5.3, 5.5 and 6.1; the last has Mbed TLS 4
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: arduino/setup-arduino-cli@v2
      - run: arduino-cli core update-index && arduino-cli core install esp32:esp32@${{ matrix.version }}
      - run: pip install --editable '.[hil]' pytest pytest-xdist pytest-timeout psutil hypothesis
      - run: python -m pytest -n 2 tests/arduino/test_real_core.py

  release:
    name: release ${{ matrix.steps }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    strategy:
      fail-fast: false
      matrix:
        steps:
          - core tf
          - extras
          - systems --system windows
          - systems --system arm
          - bare --debian 12
          - bare --debian 13
          - release-long --part 1/4
          - release-long --part 2/4
          - release-long --part 3/4
          - release-long --part 4/4
          - release-realtime
    uses: ./.github/workflows/steps.yml
    with:
      arguments: ${{ matrix.steps }}

  # A failure here announces that a dependency's new release needs a change. It does not affect users of `make`.
  newest:
    name: newest packages, ${{ matrix.steps }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        steps:
          - bare quick --debian 12
          - bare --debian 13
          - long --part 1/3
          - long --part 2/3
          - long --part 3/3
          - realtime
    uses: ./.github/workflows/steps.yml
    with:
      arguments: --newest ${{ matrix.steps }}
