name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

# A new commit in a pull request cancels the run of the previous one.
concurrency:
  group: test-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  test:
    name: make test
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - run: .github/run-tests.sh .ci/run
