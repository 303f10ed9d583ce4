package fsm

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Every Redis command looks up the key of its connection. At the state's lock, the connections of a flood would gather
// during each slice of an entry, and would then all run at once, ahead of the next slice and of all other clients.

const (
	// maxCachedAppKeys bounds the lookups that Apply repeats after each command. Further keys need the lock.
	maxCachedAppKeys = 16
	// appKeyCacheLifetime is how long, by the replicated clock, a key that is no longer used keeps its place.
	appKeyCacheLifetime = time.Minute
)

// appKeyCache holds the settings of recently used valid keys of applications, for reads without the state's lock. The
// zero value is empty.
//
// Apply knows no list of the changes that can end a key. It repeats the cached lookups instead, before any reader can
// see an effect of the next command.
type appKeyCache struct {
	adding  sync.Mutex                    // orders the readers that share the read lock
	current atomic.Pointer[cachedAppKeys] // nil = empty
}

// cachedAppKeys is immutable.
type cachedAppKeys struct {
	settings map[session.KeyHash]*AppSettings
	expiryMS int64 // by the replicated clock
}

// get returns nil unless the key is cached. It takes no lock.
func (c *appKeyCache) get(key session.KeyHash) *AppSettings {
	if cached := c.current.Load(); cached != nil {
		return cached.settings[key]
	}
	return nil
}

// add does nothing if the cache is full. The caller has held the read lock since it found the settings.
func (c *appKeyCache) add(key session.KeyHash, settings *AppSettings, clockMS int64) {
	c.adding.Lock()
	defer c.adding.Unlock()
	cached := c.current.Load()
	if cached == nil {
		cached = &cachedAppKeys{expiryMS: clockMS + appKeyCacheLifetime.Milliseconds()}
	}
	if len(cached.settings) >= maxCachedAppKeys {
		return
	}
	next := map[session.KeyHash]*AppSettings{key: settings}
	maps.Copy(next, cached.settings)
	c.current.Store(&cachedAppKeys{settings: next, expiryMS: cached.expiryMS})
}

// revalidate empties the cache if it has expired, or if lookup gives another result for one of its keys. The caller
// holds the write lock.
func (c *appKeyCache) revalidate(clockMS int64, lookup func(session.KeyHash) *AppSettings) {
	cached := c.current.Load()
	if cached == nil {
		return
	}
	if clockMS >= cached.expiryMS {
		c.clear()
		return
	}
	for key, settings := range cached.settings {
		if lookup(key) != settings {
			c.clear()
			return
		}
	}
}

// clear empties the cache. The caller holds the write lock.
func (c *appKeyCache) clear() { c.current.Store(nil) }

// AppSettingsByKey returns the settings of the application that a key belongs to, or nil. For a recently used key, it
// does not wait for the command that is being applied.
func (m *Machine) AppSettingsByKey(key session.KeyHash) *AppSettings {
	if settings := m.appKeys.get(key); settings != nil {
		return settings
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	settings := m.findAppSettings(key)
	if settings != nil {
		m.appKeys.add(key, settings, stateOf(m).ClockMS)
	}
	return settings
}

// findAppSettings is AppSettingsByKey without the cache. The caller holds the lock.
func (m *Machine) findAppSettings(key session.KeyHash) *AppSettings {
	if a := applicationByKey(m, key); a != nil {
		return a.Settings()
	}
	return nil
}

// revalidateAppKeys must follow each command and each advance of the clock. The caller holds the write lock.
func (m *Machine) revalidateAppKeys() { m.appKeys.revalidate(stateOf(m).ClockMS, m.findAppSettings) }
