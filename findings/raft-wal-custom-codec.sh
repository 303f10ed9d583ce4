#!/usr/bin/env bash
# raft-wal 0.4.1: a log with a custom codec accepts entries, and then cannot be opened again with that codec.
#
# WithCodec encodes the entries, but each new segment records the ID of the default codec. Open compares that ID with
# the configured one.
#
# Observed: the second Open returns "segment with BasedIndex=1 uses an unknown codec".
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.go <<'GO'
package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// codec has the default format, and the first ID that the library leaves to its users.
type codec struct{ wal.BinaryCodec }

func (*codec) ID() uint64 { return wal.FirstExternalCodecID }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	check(os.Mkdir("log", 0o700))
	log, err := wal.Open("log", wal.WithCodec(&codec{}))
	check(err)
	check(log.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("entry")}))
	check(log.Close())

	_, err = wal.Open("log", wal.WithCodec(&codec{}))
	fmt.Println("the second Open returned:", err)
	if err == nil || !strings.Contains(err.Error(), "uses an unknown codec") {
		fmt.Println("CHANGED")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/raft@v1.7.3 github.com/hashicorp/raft-wal@v0.4.1 2>/dev/null
go mod tidy 2>/dev/null
go run .
