package transport

import "github.com/hashicorp/raft"

// maxAppendBytes limits the entry data in one AppendEntries request; a larger entry is sent alone. Raft limits only the
// number of entries, and a request that misses its timeout is sent again in full, so a follower behind a slow link
// would never catch up. The value is the size of the largest entry (cluster.MaxEntryBytes).
const maxAppendBytes = 512 << 10

// countEntriesWithinLimit returns how many of the first entries fit into one request: at least one, if there are any.
func countEntriesWithinLimit(entries []*raft.Log) int {
	bytes := 0
	for i, entry := range entries {
		bytes += len(entry.Data)
		if bytes > maxAppendBytes && i > 0 {
			return i
		}
	}
	return len(entries)
}

// sendAppendInParts sends the entries of args in requests of at most maxAppendBytes, and records each acknowledgment.
// It stops at the first failure or rejection; resp is the last response. When raft repeats the request, parts that the
// follower has acknowledged are skipped.
func (t *Transport) sendAppendInParts(
	id raft.ServerID, addr raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	acked, _ := t.commits.lastAcked(id, args.Term)
	part, rest := *args, args.Entries // copy: raft owns the request
	for {
		n := countEntriesWithinLimit(rest)
		part.Entries, rest = rest[:n], rest[n:]
		if len(rest) == 0 || part.Entries[n-1].Index > acked {
			if err := t.sendAppend(id, addr, &part, resp); err != nil || !resp.Success || resp.Term != args.Term {
				return err
			}
			t.commits.recordAck(id, addr, &part)
		}
		if len(rest) == 0 {
			return nil
		}
		select {
		case <-t.unreachable.closed:
			return errClosed
		default:
		}
		part.PrevLogEntry, part.PrevLogTerm = part.Entries[n-1].Index, part.Entries[n-1].Term
	}
}
