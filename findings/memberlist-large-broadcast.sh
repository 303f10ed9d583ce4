#!/usr/bin/env bash
# hashicorp/memberlist 0.6.0: a slightly oversized broadcast is silently never sent.
#
# TransmitLimitedQueue holds the application's broadcasts. It accepts messages of any length, and adds to each packet
# those that fit. A message that does not fit into an empty packet (1,400 bytes by default) stays queued forever.
# QueueBroadcast returns no error, and nothing is logged. An application whose messages grow slowly can work for months
# and then stop delivering them.
#
# Observed: one node queues messages of 1,300, 1,390, 1,400 and 2,000 bytes for another one.
#   10 seconds later the other node has those of 1,300 and 1,390 bytes. The queue still has the other two.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.go <<'GO'
package main

import (
	"bytes"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/memberlist"
)

type message []byte

func (m message) Message() []byte                       { return m }
func (m message) Invalidates(memberlist.Broadcast) bool { return false }
func (m message) Finished()                             {}

// program is the memberlist delegate: it supplies broadcasts and receives those of other nodes.
type program struct {
	*memberlist.TransmitLimitedQueue
	received chan int
}

func (p program) NotifyMsg(message []byte)      { p.received <- len(message) }
func (p program) NodeMeta(int) []byte           { return nil }
func (p program) LocalState(bool) []byte        { return nil }
func (p program) MergeRemoteState([]byte, bool) {}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func start(name string, log *bytes.Buffer) (program, *memberlist.Memberlist) {
	queue := &memberlist.TransmitLimitedQueue{NumNodes: func() int { return 2 }, RetransmitMult: 4}
	p := program{queue, make(chan int, 100)}
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr, config.BindPort, config.LogOutput, config.Delegate = name, "127.0.0.1", 0, log, p
	list, err := memberlist.Create(config)
	check(err)
	return p, list
}

func main() {
	var log, otherLog bytes.Buffer
	sender, list := start("sender", &log)
	receiver, other := start("receiver", &otherLog)
	_, err := other.Join([]string{list.LocalNode().Address()})
	check(err)
	for _, length := range []int{1300, 1390, 1400, 2000} {
		sender.QueueBroadcast(message(make([]byte, length)))
	}
	time.Sleep(10 * time.Second)
	check(other.Shutdown())
	check(list.Shutdown())

	received := map[int]bool{} // each arrives several times
	for len(receiver.received) > 0 {
		received[<-receiver.received] = true
	}
	warned := bytes.Contains(log.Bytes(), []byte("[WARN]")) || bytes.Contains(log.Bytes(), []byte("[ERR]"))
	fmt.Printf("received: %v; still queued: %d; warnings: %v\n", received, sender.NumQueued(), warned)
	if len(received) != 2 || !received[1300] || !received[1390] || sender.NumQueued() != 2 || warned {
		fmt.Println("CHANGED: this is not what was seen")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2> /dev/null
go get github.com/hashicorp/memberlist@v0.6.0 2> /dev/null
go run .
