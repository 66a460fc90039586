# Runs `.ci/run` for the other workflows.
name: Pipeline

on:
  workflow_call:
    inputs:
      step:
        description: One step of `cargo xtask test`. By default, all steps of `--all` run.
        type: string
        default: ""

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.step && 360 || 90 }}
    # The tests install Debian packages, mount a tmpfs and create network namespaces.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size 1g --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v5
        with:
          # The steps `released` and `upgrade` take the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: dtolnay/rust-toolchain@1.100.1
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: pipeline
          # A cache for each step and pull request would exceed the repository's 10 GB.
          save-if: ${{ github.ref == 'refs/heads/main' && !inputs.step }}
      # The cache restores this directory without its files, and micromamba does not install into such a directory.
      - run: rm -rf target/actionlint-conda
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run ${STEP:+--only "$STEP"}
        env:
          STEP: ${{ inputs.step }}
