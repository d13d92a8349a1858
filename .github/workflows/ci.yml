# Each job runs some steps of .ci/run. The nightly run, tags and runs started by hand leave nothing out.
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
    if: github.event_name == 'pull_request' || (github.event_name == 'push' && github.ref_type == 'branch')
    strategy:
      fail-fast: false
      matrix:
        steps: [lint types generated docs core metadata, demo tf, quick, long]
    uses: ./.github/workflows/steps.yml
    with:
      arguments: ${{ matrix.steps }}
      minutes: 45

  nightly:
    name: nightly ${{ matrix.steps }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    strategy:
      fail-fast: false
      matrix:
        steps: [lint types generated docs core metadata, demo tf, quick, long]
    uses: ./.github/workflows/steps.yml
    with:
      arguments: --all ${{ matrix.steps }}
      minutes: 120
