package transport

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// sendAppendInParts sends the entries of args in requests of the size that suits the follower, and records each
// acknowledgment. It stops at the first failure or rejection; resp is the last response. Entries that the follower has
// acknowledged are skipped, and the last request is filled up with those that raft would send next.
func (t *Transport) sendAppendInParts(
	id raft.ServerID, addr raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	acked, _ := t.commits.lastAcked(id, args.Term)
	part, rest := *args, args.Entries // copy: raft owns the request
	for len(rest) > 1 && rest[0].Index <= acked {
		part.PrevLogEntry, part.PrevLogTerm = rest[0].Index, rest[0].Term
		rest = rest[1:]
	}
	for {
		limit := t.sizer.limit(id)
		n := countEntriesWithin(rest, max(limit, unsplitBytes))
		part.Entries, rest = rest[:n], rest[n:]
		if len(rest) == 0 {
			part.Entries = t.withCommittedEntries(&part, limit)
		}
		sent := time.Now()
		if err := t.sendAppend(id, addr, &part, resp); err != nil || !isAccepted(&part, resp) {
			t.sizer.reset(id)
			return err
		}
		t.sizer.observe(id, part.Entries, len(part.Entries)-n, time.Since(sent))
		t.commits.recordAck(id, addr, &part)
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

func isAccepted(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return resp.Success && resp.Term == args.Term
}

// countEntriesWithin returns how many of the first entries have at most limit bytes of data: at least one, if there
// are any.
func countEntriesWithin(entries []*raft.Log, limit int) int {
	bytes := 0
	for i, entry := range entries {
		bytes += len(entry.Data)
		if bytes > limit && i > 0 {
			return i
		}
	}
	return len(entries)
}

// withCommittedEntries returns the entries of args, and after them as many from the log as fit into limit bytes. It
// adds only committed entries, because those remain valid if this node has lost its leadership meanwhile. When raft
// sends them later, skipAckedEntries responds for the follower.
func (t *Transport) withCommittedEntries(args *raft.AppendEntriesRequest, limit int) []*raft.Log {
	if t.log == nil || len(args.Entries) == 0 {
		return args.Entries
	}
	entries := slices.Clip(args.Entries) // raft owns the array
	bytes := dataBytes(entries)
	last := min(args.LeaderCommitIndex, args.PrevLogEntry+maxFilledEntries)
	for index := entries[len(entries)-1].Index + 1; index <= last; index++ {
		entry := new(raft.Log)
		if t.log.GetLog(index, entry) != nil {
			break // raft meets the same error, and handles it
		}
		bytes += len(entry.Data)
		if bytes > limit {
			break
		}
		entries = append(entries, entry)
	}
	return entries
}
