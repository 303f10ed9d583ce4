package kv

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The cluster does not know the id in a session key, so SCAN and notifications show a handle after the prefix: a mark,
// the key's hash, and a MAC under the application's key, without which a stolen disk yields no handle. It has only
// letters and digits, because applications filter listed names.
const (
	handleMarker   = "handle"
	handleMACBytes = 16
	handleLength   = len(handleMarker) + 2*(len(session.KeyHash{})+handleMACBytes)
)

// clientKeyName returns the name of an encoded key for the client.
func (k *applicationKey) clientKeyName(key string) string {
	name, hash, isSession := fsm.ParseKey(key)
	if !isSession {
		return name
	}
	// Without the suffix, HMAC would reduce a long key to the hash that the cluster stores.
	mac := hmac.New(sha256.New, []byte(k.call.Key.Reveal()+handleMarker))
	mac.Write(hash[:])
	return name + handleMarker + hex.EncodeToString(mac.Sum(hash[:])[:len(hash)+handleMACBytes])
}

// parseSessionHandle is the inverse of clientKeyName for session keys.
func (k *applicationKey) parseSessionHandle(name string) (key string, ok bool) {
	start := len(name) - handleLength
	if start < 0 || name[start:start+len(handleMarker)] != handleMarker {
		return "", false
	}
	raw, err := hex.DecodeString(name[start+len(handleMarker):])
	if err != nil {
		return "", false
	}
	key = fsm.EncodeSessionKey(session.KeyHash(raw), name[:start])
	return key, hmac.Equal([]byte(k.clientKeyName(key)), []byte(name))
}

// decodeReplyKeys replaces the encoded keys in the reply to a command. A key that the command names, as BLPOP does,
// keeps its name.
func (k *applicationKey) decodeReplyKeys(r *keyspace.Reply, c session.Command) {
	for i := range r.Elems {
		k.decodeReplyKeys(&r.Elems[i], c)
	}
	if r.Kind != keyspace.KindKey {
		return
	}
	_, hash, isSession := fsm.ParseKey(r.Str)
	*r = keyspace.Bulk(k.clientKeyName(r.Str))
	for _, i := range keyspace.Lookup(c.Name).KeyIndexes(c.Args) {
		if isSession && fsm.HashKeyName(&k.salt, c.Args[i]) == hash {
			r.Str = c.Args[i]
		}
	}
}
