# Builds a tagged version and attaches its files to a draft release. A maintainer signs and publishes the draft; see
# docs/releases.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: scripts/conda-packages helm kubernetes-helm=4.2.0
      - run: scripts/release-notes "$GITHUB_REF_NAME" >"$RUNNER_TEMP/notes.md"
      - run: go test ./...
      - name: Check for known vulnerabilities # also fails if the database is unreachable
        run: '"$(scripts/tools govulncheck)/govulncheck" ./...'
      - run: make release VERSION="$GITHUB_REF_NAME"
      - run: cp "$RUNNER_TEMP/notes.md" .
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            dist
            notes.md
          if-no-files-found: error

  # Only this job can write to the repository, and it runs none of its code or dependencies.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --notes-file notes.md
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
