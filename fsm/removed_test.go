package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// TestEverySessionThatGoesIsTold, by whatever cause, and no other.
func TestEverySessionThatGoesIsTold(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		recorded, causes := map[session.ID]bool{}, map[fsm.Cause]int{}
		l, h := newLog(t, fsm.Options{EndsPerEntry: 2, Self: firstNode, Removed: func(id session.ID, cause fsm.Cause) {
			causes[cause]++
			if !recorded[id] {
				t.Errorf("seed %d: a session that is not there has gone", seed)
			}
			delete(recorded, id)
		}}), newHistory(seed)
		purged := 0
		for range 1500 {
			l.clock += h.advance()
			for _, command := range h.entry() {
				if c := command.GetCreateSession(); c != nil && len(c.Id) == len(session.ID{}) {
					// Recorded before it is known whether it is made. The history gives an id twice: the one before may go in the same
					// entry, and then the new one is there.
					id := session.ID(c.Id)
					was := recorded[id]
					recorded[id] = true
					switch r := l.do(command); {
					case r.GetSession() != nil && !r.Repeated:
						recorded[id] = true
					case !was:
						delete(recorded, id)
					}
					continue
				}
				made := madeOtherwise(command, recorded)
				before := len(recorded)
				l.do(command)
				purged += before - len(recorded)
				for _, id := range made {
					if _, there := l.m.SessionByID(id); !there {
						delete(recorded, id)
					}
				}
			}
			if st := l.m.Stats(); st.Sessions != len(recorded) {
				t.Fatalf("seed %d: %d sessions are recorded, %d have not gone", seed, st.Sessions, len(recorded))
			}
		}
		if purged == 0 {
			t.Errorf("seed %d: none has gone", seed)
		}
		if causes[fsm.CauseLogout] == 0 || causes[fsm.CauseIdle] == 0 || causes[0] > 0 {
			t.Errorf("seed %d: the causes are %v; want log-outs and ends by time among them", seed, causes)
		}
	}
}

// madeOtherwise gives the ids of sessions that a command for an application or a program may make, and records them:
// one may go by the same command. Whoever has applied it looks which are there.
func madeOtherwise(command *fsmpb.Command, recorded map[session.ID]bool) (made []session.ID) {
	ids := [][]byte{command.GetPutApplication().GetKey().GetId(), command.GetDelegateSession().GetId()}
	for _, tx := range command.GetTransact().GetTransactions() {
		ids = append(ids, bytesOf(firstID(tx)))
	}
	for _, b := range ids {
		if len(b) == len(session.ID{}) && !recorded[session.ID(b)] {
			recorded[session.ID(b)] = true
			made = append(made, session.ID(b))
		}
	}
	return made
}
