# One job of ci.yml.
name: Steps of .ci/run

on:
  workflow_call:
    inputs:
      arguments:
        description: The options and steps for .ci/run.
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      ARGUMENTS: ${{ inputs.arguments }}
    container:
      image: python:3.14-bookworm # the system and the Python for which .ci/run names its packages
      options: --init --privileged # for the Docker daemon of the tests, and the mounts of the step `bare`
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests of compatibility read the released commits
          persist-credentials: false
      - name: Let git read a checkout that another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Name the job and the week
        id: names
        run: | # an artifact's name may not contain a slash
          echo "job=$(echo "$ARGUMENTS" | tr ' /' '--')" >>"$GITHUB_OUTPUT"
          echo "week=$(date +%G-%V)" >>"$GITHUB_OUTPUT"
      # A build is named by a hash of its inputs, so another commit's cache is safe to use. Unpacking makes every build
      # look recently used and none would ever be deleted, so each week begins with an empty cache.
      - name: Keep the compiled C and the toolchain between runs
        uses: actions/cache@v6
        with:
          path: |
            ~/.cache/gossamer/*
            !~/.cache/gossamer/renode
          key: builds-${{ steps.names.outputs.job }}-${{ steps.names.outputs.week }}-${{ github.sha }}
          restore-keys: builds-${{ steps.names.outputs.job }}-${{ steps.names.outputs.week }}-
      - name: .ci/run ${{ inputs.arguments }}
        run: echo "$ARGUMENTS" | xargs .ci/run --keep-going --without test-data
      - name: Keep the logs and durations
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ steps.names.outputs.job }}
          path: build/ci
