#!/usr/bin/env bash
# hashicorp/raft 1.7.3: after a restart, thousands of entries are read into memory before the first one is applied.
#
# Raft hands committed entries to the state machine through a queue of 128 batches, each of up to MaxAppendEntries (64)
# entries. No setting limits the queue, and nothing counts its bytes. A server whose entries are large therefore holds
# its whole log in memory while it replays it, although the log store keeps it on disk.
#
# Observed: while the state machine is still busy with its first batch, Raft has read all 8,000 entries.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.go <<'GO'
package main

import (
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const entries = 8000

// busyFSM does not finish its first batch.
type busyFSM struct{ raft.FSM }

func (busyFSM) ApplyBatch([]*raft.Log) []any { select {} }

// countingLog counts the commands that are read.
type countingLog struct {
	raft.LogStore
	reads atomic.Int64
}

func (l *countingLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if err == nil && entry.Type == raft.LogCommand {
		l.reads.Add(1)
	}
	return err
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "a", io.Discard
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	address, transport := raft.NewInmemTransport("")
	servers := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}}
	check(raft.BootstrapCluster(config, store, store, snapshots, transport, servers))
	for i := range uint64(entries) {
		check(store.StoreLog(&raft.Log{Index: i + 2, Term: 1, Type: raft.LogCommand, Data: []byte("x")}))
	}
	log := &countingLog{LogStore: store}
	r, err := raft.NewRaft(config, busyFSM{}, log, store, snapshots, transport)
	check(err)
	log.reads.Store(0) // NewRaft scans the log for configurations, and keeps no entry
	for deadline := time.Now().Add(time.Minute); r.AppliedIndex() <= entries && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Printf("the state machine has applied no entry, and Raft has read %d of %d\n", log.reads.Load(), entries)
	if log.reads.Load() < entries {
		fmt.Println("CHANGED")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/raft@v1.7.3 2>/dev/null
go mod tidy 2>/dev/null
go run .
