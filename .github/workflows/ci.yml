name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.head_ref || github.sha }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Tests build earlier releases from the history.
      - uses: ./.github/actions/tools
        with:
          tier: gate
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-gate
          path: .cache/verify
          include-hidden-files: true

  list:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - id: list
        shell: bash
        run: |
          names=$(go run ./test/jobs -list -tier full | jq -Rnc '[inputs | split(" ")[0]]')
          echo "jobs=$names" >> "$GITHUB_OUTPUT"

  nightly:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.jobs) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: ./.github/actions/tools
        with:
          tier: full
      # Network cuts and the package's chroot need root.
      - env:
          JOB: ${{ matrix.job }}
        run: sudo -E env "PATH=$PATH" make verify "JOBS=$JOB"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.job }}
          path: .cache/verify
          include-hidden-files: true
