name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1" # new advisories appear without a commit

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        # Together, these are the default steps of .ci/run.
        include:
          - {name: tests, steps: tests dev bench}
          - {name: race, steps: deps race}
          - {name: e2e, steps: deps models e2e proxy}
          - {name: applications, steps: deps applications}
          - {name: lint, steps: deps lint generated}
          - {name: fuzz, steps: fuzz}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # scripts/ci-deps installs packages of Debian 12. The tests create user, mount and network namespaces.
      image: golang:1.27-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            /go/pkg/mod
          key: go-${{ matrix.name }}-${{ hashFiles('go.sum') }}-${{ github.sha }}
          restore-keys: go-${{ matrix.name }}-${{ hashFiles('go.sum') }}-
      - run: go clean -testcache # reuse compiled packages, but not test results
      - run: .ci/run ${{ matrix.steps }}

  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: stable
      - run: '"$(scripts/tools govulncheck)/govulncheck" ./...'
