package transport_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
)

// appendHook calls a function before each AppendEntries request. An error drops the request.
type appendHook struct {
	transport.InnerTransport
	before func(raft.ServerAddress, *raft.AppendEntriesRequest) error
}

func (h appendHook) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if err := h.before(addr, args); err != nil {
		return err
	}
	return h.InnerTransport.AppendEntries(id, addr, args, resp)
}

// A follower has missed 24 MiB, and its link carries 10 MB within the timeout of a request.
func TestAppendEntries_CatchesUpOverSlowLink(t *testing.T) {
	t.Parallel()
	const bytesPerSecond, timeout = 5_000_000, 2 * time.Second
	for name, c := range map[string]struct {
		wrap      func(transport.InnerTransport) raft.Transport
		catchesUp bool
	}{
		"with the guard":    {func(tr transport.InnerTransport) raft.Transport { return transport.New(tr, nil) }, true},
		"without the guard": {func(tr transport.InnerTransport) raft.Transport { return tr }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var slow atomic.Value
				throttle := func(to raft.ServerAddress, args *raft.AppendEntriesRequest) error {
					var took time.Duration
					for _, entry := range args.Entries {
						took += time.Duration(len(entry.Data)) * time.Second / bytesPerSecond
					}
					if slow.Load() != to {
						return nil
					}
					time.Sleep(min(took, timeout))
					if took > timeout {
						return os.ErrDeadlineExceeded
					}
					return nil
				}
				network := transporttest.NewNetwork(time.Second)
				members := threeNodes(t, func(addr raft.ServerAddress) raft.Transport {
					return c.wrap(appendHook{network.Join(addr), throttle})
				})
				defer stop(t, members...)
				first := leader(t, members...)
				behind := without(members, first)[0]
				network.Isolate(behind.addr)
				for _, data := range append(slices.Repeat([]string{strings.Repeat("x", 256<<10)}, 96), "last") {
					if err := first.Apply([]byte(data), time.Second).Error(); err != nil {
						t.Fatal(err)
					}
				}
				slow.Store(behind.addr)
				network.Heal()
				time.Sleep(time.Minute)
				if got := behind.state.last() == "last"; got != c.catchesUp {
					t.Errorf("caught up: %t, want %t", got, c.catchesUp)
				}
			})
		})
	}
}

// respondToAll accepts every append and grants every vote that arrives at tr, until the test ends.
func respondToAll(t *testing.T, tr raft.Transport) {
	go func() {
		for {
			select {
			case rpc := <-tr.Consumer():
				if args, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
					rpc.Respond(&raft.AppendEntriesResponse{Term: args.Term, Success: true}, nil)
				} else {
					rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
				}
			case <-t.Context().Done():
				return
			}
		}
	}()
}

func TestAppendEntries_ResumesAfterFailedPart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testResumesAfterFailedPart)
}

func testResumesAfterFailedPart(t *testing.T) {
	network := transporttest.NewNetwork(time.Second)
	follower := network.Join("follower")
	respondToAll(t, follower)
	type part struct{ prevIndex, prevTerm, entries, commit uint64 }
	var sent []part
	errLost := errors.New("lost")
	record := func(_ raft.ServerAddress, args *raft.AppendEntriesRequest) error {
		sent = append(sent, part{args.PrevLogEntry, args.PrevLogTerm, uint64(len(args.Entries)), args.LeaderCommitIndex})
		if len(sent) == 2 {
			return errLost
		}
		return nil
	}
	tr := transport.New(appendHook{network.JoinUnguarded("leader"), record}, nil)
	args := &raft.AppendEntriesRequest{Term: 9, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 6}
	for i, kib := range []int{256, 256, 600, 1, 1} {
		args.Entries = append(args.Entries, &raft.Log{Index: uint64(i + 2), Term: uint64(i + 2), Data: make([]byte, kib<<10)})
	}
	var resp raft.AppendEntriesResponse
	if err := tr.AppendEntries("id", follower.LocalAddr(), args, &resp); !errors.Is(err, errLost) {
		t.Fatalf("first attempt: %v, want the error of the second part", err)
	}
	if err := tr.AppendEntries("id", follower.LocalAddr(), args, &resp); err != nil || !resp.Success {
		t.Fatalf("second attempt: %+v, %v", resp, err)
	}
	if want := []part{{1, 1, 2, 3}, {3, 3, 3, 6}, {3, 3, 1, 4}, {4, 4, 2, 6}}; !slices.Equal(sent, want) {
		t.Errorf("sent %v, want %v", sent, want)
	}
}
