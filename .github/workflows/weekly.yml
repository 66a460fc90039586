# The steps that `cargo xtask test --full` adds, and the container image.
name: Weekly

on:
  schedule:
    - cron: "23 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: dtolnay/rust-toolchain@1.100.1
      - id: list
        name: List the long steps
        shell: bash
        run: |
          cargo xtask test --list --all > "$RUNNER_TEMP/short"
          steps=$(cargo xtask test --list --full | grep -vxFf "$RUNNER_TEMP/short" | jq -Rnc '[inputs | split(" ")[0]]')
          echo "steps=$steps" >> "$GITHUB_OUTPUT"

  # Each step has its own job, because GitHub cancels a job after six hours.
  long:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.plan.outputs.steps) }}
    uses: ./.github/workflows/pipeline.yml
    with:
      step: ${{ matrix.step }}

  image:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --build-arg DHLRS_COMMIT="$GITHUB_SHA" --tag dhlrs .
      - run: docker run --rm --entrypoint dhlrs dhlrs demo
