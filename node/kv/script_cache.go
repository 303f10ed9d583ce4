package kv

import (
	"strings"
	"sync"

	"github.com/hydrastore/hydrastore/internal/keyspace/script"
)

// maxCompiledBytes bounds a node's cache of compiled scripts, apart from the newest one.
const maxCompiledBytes = 16 << 20

// scriptCache maps sources to compiled scripts. When it is full, the application that holds the most loses its scripts.
// The zero value is ready.
type scriptCache struct {
	mu            sync.Mutex
	byApplication map[string]compiledScripts
	bytes         int
}

type compiledScripts struct {
	bySource map[string]*script.Script
	bytes    int
}

func (c *scriptCache) getOrCompile(application, source string) (*script.Script, error) {
	c.mu.Lock()
	compiled := c.byApplication[application].bySource[source]
	c.mu.Unlock()
	if compiled != nil {
		return compiled, nil
	}
	source = strings.Clone(source)
	compiled, err := script.Compile(source)
	if err != nil {
		return nil, err
	}
	c.put(application, source, compiled)
	return compiled, nil
}

func (c *scriptCache) put(application, source string, compiled *script.Script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.bytes > maxCompiledBytes {
		c.evictLargestLocked()
	}
	if c.byApplication == nil {
		c.byApplication = map[string]compiledScripts{}
	}
	own := c.byApplication[application]
	if own.bySource == nil {
		own.bySource = map[string]*script.Script{}
	}
	size := len(source) + compiled.Size()
	own.bySource[source] = compiled
	own.bytes += size
	c.byApplication[application] = own
	c.bytes += size
}

// clear drops all scripts. Those that are running stay valid.
func (c *scriptCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byApplication, c.bytes = nil, 0
}

func (c *scriptCache) evictLargestLocked() {
	var largest string
	for application, scripts := range c.byApplication {
		if scripts.bytes > c.byApplication[largest].bytes {
			largest = application
		}
	}
	c.bytes -= c.byApplication[largest].bytes
	delete(c.byApplication, largest)
}
