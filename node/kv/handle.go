package kv

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The cluster stores only a hash of a session key's name, so SCAN and notifications show the name's prefix followed by
// a handle: a marker, the hash, and a MAC under the application's key. The MAC keeps an attacker with a stolen disk
// from building handles. A handle has only letters and digits, because applications filter the listed names.
const (
	handleMarker   = "handle"
	handleMACBytes = 16
	handleLength   = len(handleMarker) + 2*(len(session.KeyHash{})+handleMACBytes)
)

// decodeKeyForClient converts a stored key to the name that the Redis client sees. For a session key, that is its
// prefix plus a handle in place of the secret id.
func (k *authenticatedApp) decodeKeyForClient(key string) string {
	name, hash, isSession := fsm.ParseKey(key)
	if !isSession {
		return name
	}
	// Without the suffix, HMAC would reduce a long key to the hash that the cluster stores.
	mac := hmac.New(sha256.New, []byte(k.call.Key.Reveal()+handleMarker))
	mac.Write(hash[:])
	return name + handleMarker + hex.EncodeToString(mac.Sum(hash[:])[:len(hash)+handleMACBytes])
}

// parseSessionHandle is the inverse of decodeKeyForClient for session keys.
func (k *authenticatedApp) parseSessionHandle(name string) (key string, ok bool) {
	start := len(name) - handleLength
	if start < 0 || name[start:start+len(handleMarker)] != handleMarker {
		return "", false
	}
	raw, err := hex.DecodeString(name[start+len(handleMarker):])
	if err != nil {
		return "", false
	}
	key = fsm.EncodeSessionKey(session.KeyHash(raw), name[:start])
	return key, hmac.Equal([]byte(k.decodeKeyForClient(key)), []byte(name))
}

// decodeKeyNamesInReply converts the stored keys in the reply to c into names for the client. A session key that is
// among c's arguments, as with BLPOP, gets its original name rather than a handle.
func (k *authenticatedApp) decodeKeyNamesInReply(r *keyspace.Reply, c contract.Command) {
	for i := range r.Elems {
		k.decodeKeyNamesInReply(&r.Elems[i], c)
	}
	if r.Kind != keyspace.KindKey {
		return
	}
	_, hash, isSession := fsm.ParseKey(r.Str)
	*r = keyspace.Bulk(k.decodeKeyForClient(r.Str))
	for _, i := range keyspace.Lookup(c.Name).KeyIndexes(c.Args) {
		if isSession && fsm.HashKeyName(&k.salt, c.Args[i]) == hash {
			r.Str = c.Args[i]
		}
	}
}
