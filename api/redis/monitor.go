package redis

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The limits of MONITOR.
const (
	maxMonitors            = 4 // of an application at one node
	maxMonitorBacklogBytes = 4 << 20
	maxMonitoredWords      = 64
	maxMonitoredWordBytes  = 4 << 10
)

const (
	errTooManyMonitors keyspace.Error = "ERR the application already has 4 MONITOR connections at this node"
	// errMonitorUsesKeys has the words of Redis, which treats a monitor as a replica.
	errMonitorUsesKeys keyspace.Error = "ERR Replica can't interact with the keyspace"
)

// monitor is the mailbox of a connection that has sent MONITOR. It is safe for concurrent use.
type monitor struct {
	transport *transport
	account   *memoryAccount

	mu      sync.Mutex
	lines   []string
	backlog int // bytes of the lines that are queued or being written
	stopped bool
}

// enqueue does not block. It closes a connection that cannot keep up, which is the only way to report missing lines.
func (m *monitor) enqueue(line string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	size := messageOverhead + len(line)
	switch {
	case m.stopped:
	case m.backlog+size > maxMonitorBacklogBytes || !m.account.reserve(size, buffering):
		m.stopped = true
		m.transport.abort()
	default:
		m.backlog += size
		m.lines = append(m.lines, line)
		if len(m.lines) == 1 {
			m.transport.interruptRead()
		}
	}
}

// take empties the mailbox. The caller must release the lines.
func (m *monitor) take() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	lines := m.lines
	m.lines = nil
	return lines
}

func (m *monitor) release(lines []string) {
	size := 0
	for _, line := range lines {
		size += messageOverhead + len(line)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.backlog -= size
	m.account.release(size)
}

func (m *monitor) stop() {
	m.mu.Lock()
	m.stopped = true
	m.mu.Unlock()
	m.release(m.take())
}

// currentMonitors returns a list that does not change.
func (a *sharedApplicationState) currentMonitors() []*monitor {
	if monitors := a.monitors.Load(); monitors != nil {
		return *monitors
	}
	return nil
}

func (a *sharedApplicationState) addMonitor(m *monitor) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	monitors := a.currentMonitors()
	if len(monitors) >= maxMonitors {
		return errTooManyMonitors
	}
	a.monitors.Store(new(append(slices.Clip(monitors), m)))
	return nil
}

func (a *sharedApplicationState) removeMonitor(m *monitor) {
	a.mu.Lock()
	defer a.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(a.currentMonitors()), func(other *monitor) bool { return other == m })
	a.monitors.Store(&others)
}

func (c *conn) handleMonitor(request) (keyspace.Reply, error) {
	if c.monitor != nil {
		return keyspace.OK(), nil
	}
	m := &monitor{transport: &c.transport, account: &c.account}
	if err := c.app.addMonitor(m); err != nil {
		return keyspace.Reply{}, err
	}
	c.monitor = m
	return keyspace.OK(), nil
}

func (c *conn) stopMonitoring() {
	if c.monitor != nil {
		c.app.removeMonitor(c.monitor)
		c.monitor.stop()
		c.monitor = nil
	}
}

// deliverMonitorLines sends a monitor its pending lines.
func (c *conn) deliverMonitorLines() {
	m := c.monitor
	if m == nil {
		return
	}
	lines := m.take()
	defer m.release(lines)
	if !c.keyspace.Authorized() { // checked after dequeuing, so that no command after the revocation is shown
		c.forceLogout()
		return
	}
	for _, line := range lines {
		c.out.WriteReply(keyspace.Status(line))
	}
}

// feedMonitors shows the application's monitors a command that is about to run in a database.
func (c *conn) feedMonitors(r request, db int) {
	if c.app == nil {
		return
	}
	monitors := c.app.currentMonitors()
	if len(monitors) == 0 || r.command.name == "monitor" {
		return
	}
	micros := time.Now().UnixMicro()
	text := fmt.Appendf(nil, "%d.%06d [%d %s]", micros/1e6, micros%1e6, db, c.transport.raw.RemoteAddr())
	for _, word := range r.abbreviate(maxMonitoredWords, maxMonitoredWordBytes) {
		text = appendQuoted(append(text, ' '), word)
	}
	line := string(text)
	for _, m := range monitors {
		m.enqueue(line)
	}
}

// appendQuoted quotes a word as Redis does, and as redis-cli reads it.
func appendQuoted(text []byte, word string) []byte {
	const escaped, escapes, digits = "\\\"\n\r\t\a\b", `\"nrtab`, "0123456789abcdef"
	text = append(text, '"')
	for _, b := range []byte(word) {
		switch i := strings.IndexByte(escaped, b); {
		case i >= 0:
			text = append(text, '\\', escapes[i])
		case b < ' ' || b > '~':
			text = append(text, '\\', 'x', digits[b>>4], digits[b&0xf])
		default:
			text = append(text, b)
		}
	}
	return append(text, '"')
}

// abbreviate returns the words of a request as other connections of its application may see them: shortened in the way
// of Redis' slow log, and without credentials, which may be those of another application.
func (r *request) abbreviate(maxWords, maxWordBytes int) []string {
	words := slices.Clone(r.words[:min(len(r.words), maxWords)])
	for i, word := range words {
		switch {
		case i > 0 && r.command.flags&hasCredentials != 0:
			words[i] = "(redacted)"
		case i == maxWords-1 && len(r.words) > maxWords:
			words[i] = fmt.Sprintf("... (%d more arguments)", len(r.words)-i)
		case len(word) > maxWordBytes:
			words[i] = fmt.Sprintf("%s... (%d more bytes)", word[:maxWordBytes], len(word)-maxWordBytes)
		}
	}
	return words
}
