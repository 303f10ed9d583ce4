#!/usr/bin/env bash
# hashicorp/raft 1.8.0 and hashicorp/raft-boltdb 2.3.1: the library and its usual log store do not build together.
#
# Both come from the same maker. `go get` takes both without a word, as each one alone is fine.
# raft 1.8.0 asks for go-metrics 0.7.0, a minor release that dropped the package `compat`. raft-boltdb still imports it.
# Go picks one version of go-metrics for the whole program, so nobody finds out before the build.
# raft 1.7.3 with the same raft-boltdb builds.
#
# Seen: the build fails, as go-metrics v0.7.0 "does not contain package github.com/hashicorp/go-metrics/compat".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

# build VERSION builds a program with that version of raft and with raft-boltdb 2.3.1.
build() {
    mkdir "$folder/$1"
    cd "$folder/$1"
    cat > main.go <<'GO'
package main

import (
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

var _ raft.LogStore = (*raftboltdb.BoltStore)(nil)

func main() {}
GO
    go mod init example.com/finding
    go get "github.com/hashicorp/raft@$1" github.com/hashicorp/raft-boltdb/v2@v2.3.1
    go mod tidy && go build -o program .
}

if ! (build v1.7.3) > "$folder/older.txt" 2>&1; then
    cat "$folder/older.txt"
    echo "CHANGED: raft 1.7.3 does not build"
    exit 1
fi
echo "raft 1.7.3 with raft-boltdb 2.3.1: builds"
if (build v1.8.0) > "$folder/newer.txt" 2>&1; then
    echo "CHANGED: raft 1.8.0 builds"
    exit 1
fi
echo "raft 1.8.0 with raft-boltdb 2.3.1:"
grep 'go-metrics.*compat' "$folder/newer.txt"
