package storage

import (
	"bytes"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// maskingKeyBytes covers a whole commit frame, so a client must guess both its type and its checksum.
const maskingKeyBytes = frameHeaderBytes

// maskEntry returns an entry in which no data of a client looks like a commit frame. After a crash, checkNoAppendAfter
// would take such data for an acknowledged append, and the node would not start.
//
// As in WebSocket (RFC 6455, section 10.3), the data is XORed with a random key. The key precedes the extensions, and
// only a masked entry has any. Most entries need no mask, and are returned as they are. The argument is not changed.
func maskEntry(log *raft.Log) *raft.Log {
	if len(log.Extensions) == 0 && !bytes.Contains(log.Data, commitFramePrefix) {
		return log
	}
	key := make([]byte, maskingKeyBytes)
	rand.Read(key)
	masked := *log
	masked.Data = applyMask(log.Data, key)
	masked.Extensions = slices.Concat(key, log.Extensions)
	return &masked
}

// unmaskEntry reverses maskEntry in place.
func unmaskEntry(log *raft.Log) error {
	if len(log.Extensions) == 0 {
		return nil
	}
	if len(log.Extensions) < maskingKeyBytes {
		return fmt.Errorf("read entry %d: incomplete masking key", log.Index)
	}
	log.Data = applyMask(log.Data, log.Extensions[:maskingKeyBytes])
	log.Extensions = log.Extensions[maskingKeyBytes:]
	return nil
}

// applyMask returns data XORed with the repeated key.
func applyMask(data, key []byte) []byte {
	masked := bytes.Repeat(key, len(data)/len(key)+1)[:len(data)]
	subtle.XORBytes(masked, masked, data)
	return masked
}
