name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # A hosted job ends after six hours. With a job for each part, each has that time and a disk to itself.
  test-all:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        # The Makefile's PARTS.
        part: [build, lint, unit, s3, sync, web, cluster, partitions, sim, sdk, browser, packages, integrations, desktop, windows,
               fuzz, cross, lasting, layouts, upgrade, rehearsal, install]
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          # Some parts build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: .github/run-tests.sh make test-all PARTS=${{ matrix.part }}

  deny:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - run: docker build --tag holdfast-ci .github
      - run: docker run --rm --volume "$PWD:/holdfast" holdfast-ci make deny
