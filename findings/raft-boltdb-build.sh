#!/usr/bin/env bash
# hashicorp/raft 1.8.0 and hashicorp/raft-boltdb 2.3.1: the library and its usual log store do not build together.
#
# `go get` accepts both, because each works alone. raft 1.8.0 requires go-metrics 0.7.0, a minor release that removed
# the package `compat`, which raft-boltdb still imports. Go selects one version of go-metrics for the whole program, so
# the conflict appears only at build time. raft 1.7.3 builds with the same raft-boltdb.
#
# Observed: the build fails, as go-metrics v0.7.0 "does not contain package github.com/hashicorp/go-metrics/compat".
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT

# build VERSION builds a program with that version of raft and with raft-boltdb 2.3.1.
build() {
    mkdir "$workdir/$1"
    cd "$workdir/$1"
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

if ! (build v1.7.3) > "$workdir/older.txt" 2>&1; then
    cat "$workdir/older.txt"
    echo "CHANGED: raft 1.7.3 does not build"
    exit 1
fi
echo "raft 1.7.3 with raft-boltdb 2.3.1: builds"
if (build v1.8.0) > "$workdir/newer.txt" 2>&1; then
    echo "CHANGED: raft 1.8.0 builds"
    exit 1
fi
echo "raft 1.8.0 with raft-boltdb 2.3.1:"
grep 'go-metrics.*compat' "$workdir/newer.txt"
