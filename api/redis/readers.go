package redis

import (
	"sync"
	"sync/atomic"
)

// streamReaders are the clients that are blocked in XREAD. A read takes nothing from other clients, so a write signals
// all readers of its key. The zero value is ready.
type streamReaders struct {
	all readerGroup

	mu    sync.Mutex // never held while a group's is, because apply waits for it
	byKey shrinkingMap[blockingKey, *readerGroup]
}

// readerGroup is a set of readers that are signaled together.
type readerGroup struct {
	references int         // guarded by streamReaders.mu
	due        atomic.Bool // a goroutine is about to signal the members

	mu      sync.Mutex
	members shrinkingSet[*waiter]
}

// add returns the function that removes the reader.
func (s *streamReaders) add(w *waiter) (remove func()) {
	groups := append(s.retainGroups(w.keys), &s.all)
	for _, g := range groups {
		g.add(w)
	}
	return func() {
		for _, g := range groups {
			g.remove(w)
		}
		s.releaseGroups(w.keys)
	}
}

func (s *streamReaders) retainGroups(keys []blockingKey) (groups []*readerGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		if s.byKey.get(key) == nil {
			s.byKey.put(key, &readerGroup{})
		}
		s.byKey.get(key).references++
		groups = append(groups, s.byKey.get(key))
	}
	return groups
}

func (s *streamReaders) releaseGroups(keys []blockingKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		s.byKey.get(key).references--
		if s.byKey.get(key).references == 0 {
			s.byKey.remove(key)
		}
	}
}

func (s *streamReaders) wakeReadersOfKey(key blockingKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.byKey.get(key); g != nil {
		g.wake()
	}
}

func (g *readerGroup) add(w *waiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members.add(w)
}

func (g *readerGroup) remove(w *waiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members.remove(w)
}

// wake takes constant time: the members, which may be thousands, are signaled on another goroutine.
func (g *readerGroup) wake() {
	if !g.due.Swap(true) {
		go g.signalMembers()
	}
}

func (g *readerGroup) signalMembers() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.due.Store(false)
	for w := range g.members.all() {
		w.signal()
	}
}
