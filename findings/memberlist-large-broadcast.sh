#!/usr/bin/env bash
# hashicorp/memberlist 0.6.0: a broadcast that is a little too long is never sent, and nobody is told.
#
# TransmitLimitedQueue is the library's queue for messages of the program that go to all nodes.
# It takes a message of any length. With each packet it hands out those messages that still fit.
# One that does not fit into an empty packet (1,400 bytes by default) waits for ever.
# QueueBroadcast returns no error, the log says nothing, and the message stays in the queue.
# So a program whose messages grow slowly works for months, and then its nodes stop hearing from each other.
#
# Seen: one node queues messages of 1,300, 1,390, 1,400 and 2,000 bytes for another one.
#   10 seconds later the other node has those of 1,300 and 1,390 bytes. The queue still has the other two.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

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

// program is what memberlist asks for broadcasts and gives those of other nodes.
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
	told := bytes.Contains(log.Bytes(), []byte("[WARN]")) || bytes.Contains(log.Bytes(), []byte("[ERR]"))
	fmt.Printf("received: %v; still queued: %d; warnings: %v\n", received, sender.NumQueued(), told)
	if len(received) != 2 || !received[1300] || !received[1390] || sender.NumQueued() != 2 || told {
		fmt.Println("CHANGED: this is not what was seen")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2> /dev/null
go get github.com/hashicorp/memberlist@v0.6.0 2> /dev/null
go run .
