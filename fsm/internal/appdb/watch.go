package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// WATCH stores a marker with a random token under the key's hash in watchDatabase, and each write of the key deletes
// the marker. So EXEC detects even a missing key that was set and deleted again, and unwatched keys need no version.
// Expiry, eviction, revocation and FLUSHDB show in whether the key exists.

// watch implements OpWatch.
func (d database) watch(key string) keyspace.Reply {
	k := d.lookup(key)
	marker := d.loadKey(namedKey{keyID: keyID{watchDatabase, k.hash}})
	token, ok := marker.Value.(keyspace.String)
	if !ok {
		token = encodeNumbers(d.random().Uint64())
	}
	marker.Entry = keyspace.Entry{Value: token, ExpireAt: d.now + contract.WatchTimeout.Milliseconds()}
	marker.dirty = true
	return keyspace.Array(keyspace.Int(int64(numberAt(string(token), 0))), boolReply(k.Value != nil))
}

func (o *overlay) isWatched(k *txKey) bool {
	return k.isSelectable() && o.app.databases[watchDatabase].Get(k.hash) != nil
}

func (o *overlay) isWatchInvalidated(w *fsmpb.Watch) bool {
	if w.Db >= keyspace.Databases || o.Charge(loadCost) != nil {
		return true
	}
	k := database{o, int(w.Db)}.lookup(string(w.Key))
	marker := o.app.databases[watchDatabase].Get(k.hash)
	return marker == nil || numberAt(stringValue(marker), 0) != w.Token || k.isStored() != w.Existed
}
