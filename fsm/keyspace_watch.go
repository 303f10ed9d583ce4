package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// WATCH stores a marker with a random token under the key's hash in watchDatabase, and each write of the key deletes
// the marker. So EXEC detects even a missing key that was set and deleted again, and unwatched keys need no version.
// Expiry, eviction, revocation and FLUSHDB show in whether the key exists.

// watch implements OpWatch.
func (d database) watch(key string) keyspace.Reply {
	c := d.lookup(key)
	marker := d.cell(keyRef{address: address{watchDatabase, c.hash}})
	token, ok := marker.Value.(keyspace.String)
	if !ok {
		token = keyspace.String(appendUints(nil, d.random().Uint64()))
	}
	marker.Entry = keyspace.Entry{Value: token, ExpireAt: d.now + session.WatchTimeout.Milliseconds()}
	marker.dirty = true
	return keyspace.Array(keyspace.Int(int64(tokenNumber(string(token)))), keyspace.Int(int(bit(c.Value != nil))))
}

func tokenNumber(token string) uint64 { return readUint([]byte(token), 0) }

func (o *overlay) isWatched(c *cell) bool {
	return c.db < keyspace.Databases && o.app.tables[watchDatabase].Get(c.hash) != nil
}

func (o *overlay) modified(w *fsmpb.Watch) bool {
	if w.Db >= keyspace.Databases {
		return true
	}
	c := database{o, int(w.Db)}.lookup(string(w.Key))
	marker := o.app.tables[watchDatabase].Get(c.hash)
	return marker == nil || tokenNumber(stringOf(marker)) != w.Token || c.stored() != w.Existed
}
