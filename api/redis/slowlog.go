package redis

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The limits of an application's slow log. All but maxSlowLogBytes are those of Redis.
const (
	maxSlowLogEntries   = 128
	maxSlowLogBytes     = 64 << 10
	maxSlowLogWords     = 32
	maxSlowLogWordBytes = 128
)

func slowLogCommands() []commandSpec {
	return []commandSpec{
		{name: "slowlog", arity: -2},
		{name: "slowlog|get", arity: -2, flags: buildsReport, run: (*conn).slowLogGet},
		{name: "slowlog|len", arity: 2, run: (*conn).slowLogLen},
		{name: "slowlog|reset", arity: 2, run: (*conn).slowLogReset},
	}
}

// slowLog holds the latest slow commands of an application at this node. The zero value is ready, and it is safe for
// concurrent use.
type slowLog struct {
	mu      sync.Mutex
	entries []slowLogEntry // oldest first
	bytes   int
	nextID  int64
}

type slowLogEntry struct {
	id                  int64
	at                  time.Time
	took                time.Duration
	words               []string
	address, clientName string
}

func (e *slowLogEntry) size() int {
	const entryBytes, wordBytes = 96, 16
	size := entryBytes + len(e.address) + len(e.clientName)
	for _, word := range e.words {
		size += wordBytes + len(word)
	}
	return size
}

func (e *slowLogEntry) reply() keyspace.Reply {
	return keyspace.Array(keyspace.Int(e.id), keyspace.Int(e.at.Unix()), keyspace.Int(e.took.Microseconds()),
		keyspace.Array(bulkReplies(e.words...)...), keyspace.Bulk(e.address), keyspace.Bulk(e.clientName))
}

func (l *slowLog) add(e slowLogEntry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.id = l.nextID
	l.nextID++
	l.entries = append(l.entries, e)
	l.bytes += e.size()
	for len(l.entries) > maxSlowLogEntries || l.bytes > maxSlowLogBytes {
		l.bytes -= l.entries[0].size()
		l.entries[0] = slowLogEntry{}
		l.entries = l.entries[1:]
	}
}

// latest returns at most n entries, newest first.
func (l *slowLog) latest(n int) []slowLogEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := slices.Clone(l.entries[max(len(l.entries)-n, 0):])
	slices.Reverse(entries)
	return entries
}

func (l *slowLog) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries, l.bytes = nil, 0
}

// logIfSlow omits EXEC, because the commands of the transaction have their own entries.
func (c *conn) logIfSlow(r request) {
	if r.took < c.server.config.SlowCommand || r.command.name == "exec" {
		return
	}
	words := r.abbreviate(maxSlowLogWords, maxSlowLogWordBytes)
	for i, word := range words {
		words[i] = strings.Clone(word) // it may share the memory of a large command
	}
	c.app.slowLog.add(slowLogEntry{
		at: time.Now(), took: r.took, words: words, address: c.transport.raw.RemoteAddr().String(),
		clientName: strings.Clone(c.client.name),
	})
}

func (c *conn) slowLogGet(r request) (keyspace.Reply, error) {
	const defaultCount, all = 10, -1
	count := int64(defaultCount)
	if len(r.args) > 1 {
		return keyspace.Reply{}, keyspace.Error(
			"ERR unknown subcommand or wrong number of arguments for '" + r.words[1] + "'. Try SLOWLOG HELP.")
	}
	if len(r.args) == 1 {
		var err error
		if count, err = keyspace.ParseInt(r.args[0]); err != nil || count < all {
			return keyspace.Reply{}, keyspace.Error("ERR count should be greater than or equal to -1")
		}
	}
	if count == all || count > maxSlowLogEntries {
		count = maxSlowLogEntries
	}
	var replies []keyspace.Reply
	for _, e := range c.app.slowLog.latest(int(count)) {
		replies = append(replies, e.reply())
	}
	return keyspace.Array(replies...), nil
}

func (c *conn) slowLogLen(request) (keyspace.Reply, error) {
	return keyspace.Int(len(c.app.slowLog.latest(maxSlowLogEntries))), nil
}

func (c *conn) slowLogReset(request) (keyspace.Reply, error) {
	c.app.slowLog.reset()
	return keyspace.OK(), nil
}
