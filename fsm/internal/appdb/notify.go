package appdb

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// event is a published message or, if class is set, a keyspace notification.
type event struct {
	channel, message string

	class     keyspace.NotifyClass
	name, key string
	db        int
}

// Listener receives the events of an application on the applying goroutine, with the state locked.
type Listener struct {
	Receive func(contract.KeyspaceEvent)
}

// Listeners maps the name of an application to its listeners at this node. It is not replicated, and outlives a
// restore. Its methods need the state's write lock.
type Listeners map[string][]*Listener

// Add registers a listener.
func (all Listeners) Add(application string, l *Listener) {
	all[application] = append(all[application], l)
}

// Remove undoes Add.
func (all Listeners) Remove(application string, l *Listener) {
	all[application] = slices.DeleteFunc(all[application], func(other *Listener) bool { return other == l })
	if len(all[application]) == 0 {
		delete(all, application)
	}
}

// NotifyGap tells all listeners that they have missed events.
func (all Listeners) NotifyGap() {
	for _, some := range all {
		for _, l := range some {
			l.Receive(contract.KeyspaceEvent{Kind: contract.KeyspaceGap})
		}
	}
}

// isNotifyEnabled interprets notify-keyspace-events. As in Redis, A does not include new keys.
func (a *Application) isNotifyEnabled(class keyspace.NotifyClass) bool {
	flags := a.notifyFlags
	if !strings.ContainsAny(flags, "KE") {
		return false
	}
	return strings.ContainsRune(flags, rune(class)) || (class != keyspace.ClassNew && strings.Contains(flags, "A"))
}

func (t *Table) emit(a *Application, e event) {
	for _, l := range t.listeners[a.settings.Name] {
		if e.class == 0 {
			l.Receive(contract.KeyspaceEvent{Channel: e.channel, Message: e.message})
			continue
		}
		db := "@" + strconv.Itoa(e.db) + "__:"
		if strings.Contains(a.notifyFlags, "K") {
			l.Receive(contract.KeyspaceEvent{Channel: "__keyspace" + db + e.key, Message: e.name})
		}
		if strings.Contains(a.notifyFlags, "E") {
			l.Receive(contract.KeyspaceEvent{Channel: "__keyevent" + db + e.name, Message: e.key})
		}
	}
}

// emitEvents delivers the transaction's events, and wakes the clients that are blocked on its keys.
func (o *overlay) emitEvents() {
	for _, e := range o.events {
		o.t.emit(o.app, e)
	}
	for _, l := range o.t.listeners[o.app.settings.Name] {
		for _, k := range o.keys {
			if k.dirty && k.isSelectable() && k.Value != nil && k.Value.Type().Blocking() {
				l.Receive(contract.KeyspaceEvent{Kind: contract.KeyspaceReady, DB: k.db, Key: k.name})
			}
		}
	}
}

// notifyRemoval reports a key that no Redis command has removed.
func (t *Table) notifyRemoval(a *Application, key namedKey, reason keyspace.NotifyClass) {
	if !key.isSelectable() || !a.isNotifyEnabled(reason) {
		return
	}
	name := "del"
	switch reason {
	case keyspace.ClassExpired:
		name = "expired"
	case keyspace.ClassEvicted:
		name = "evicted"
	}
	t.emit(a, event{class: reason, name: name, db: key.db, key: key.name})
}
