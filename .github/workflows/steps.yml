# One job of ci.yml.
name: Steps of .ci/run

on:
  workflow_call:
    inputs:
      arguments:
        description: The options and steps for .ci/run.
        type: string
        required: true
      minutes:
        description: The time limit.
        type: number
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: python:3.11-bookworm # the system and the Python for which .ci/run names its packages
      options: --init --privileged # the tests of containers start a Docker daemon of their own
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests of compatibility read the released commits
          persist-credentials: false
      - name: Let git read a checkout that another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: .ci/run ${{ inputs.arguments }}
        env:
          ARGUMENTS: ${{ inputs.arguments }}
        run: echo "$ARGUMENTS" | xargs .ci/run --keep-going --without test-data
      - name: Keep the logs and durations
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: ${{ inputs.arguments }}
          path: build/ci
