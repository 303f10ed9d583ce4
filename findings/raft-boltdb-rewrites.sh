#!/usr/bin/env bash
# raft-boltdb 2.3.1 with bbolt 1.5.0: each large log entry is written about four times, also by later, tiny appends.
#
# bbolt keeps values inside the leaves of its tree, copies a whole leaf at each change, and splits no leaf of up to four
# keys, whatever its size. So an append also writes the three or four entries before it again.
#
# Observed in Linux's I/O counters: 100 appends of 1 MiB write 445 MiB. One more append of 10 bytes writes 4 MiB.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.go <<'GO'
package main

import (
	"fmt"
	"os"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func writtenMiB() float64 {
	counters, err := os.ReadFile("/proc/self/io")
	check(err)
	var read, written int64
	_, err = fmt.Sscanf(string(counters), "rchar: %d\nwchar: %d", &read, &written)
	check(err)
	return float64(written) / (1 << 20)
}

func main() {
	store, err := raftboltdb.NewBoltStore("raft.db")
	check(err)
	start := writtenMiB()
	for i := range uint64(100) {
		check(store.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 1<<20)}))
	}
	large := writtenMiB() - start
	check(store.StoreLog(&raft.Log{Index: 101, Term: 1, Data: make([]byte, 10)}))
	tiny := writtenMiB() - start - large
	fmt.Printf("100 appends of 1 MiB wrote %.0f MiB, and one of 10 bytes wrote %.1f MiB\n", large, tiny)
	if large < 400 || tiny < 3 {
		fmt.Println("CHANGED")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/raft@v1.7.3 github.com/hashicorp/raft-boltdb/v2@v2.3.1 go.etcd.io/bbolt@v1.5.0 2>/dev/null
go mod tidy 2>/dev/null
go run .
