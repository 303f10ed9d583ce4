package fsm_test

import (
	"fmt"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// historyNames is how many names applications of random histories use. Each has a half of them: salts keep the names of
// applications apart.
const historyNames = 12

var (
	historyApplications = []string{"shop", "desk"}
	historyPersons      = []string{"", "shop/1", "shop/2", "desk/1", "desk/"}
)

// user is seldom an application, or one of its users.
func (h *history) user() string {
	if h.chance(5) {
		return pick(h, append(historyApplications, historyPersons[1:]...))
	}
	return pick(h, historyUsers)
}

// key is seldom the hash of an application's name, which opens nothing.
func (h *history) key() []byte {
	if h.chance(5) {
		return h.name(h.IntN(2))
	}
	return bytesOf(keyOf(h.known()))
}

func (h *history) name(application int) []byte {
	return bytesOf(hashOf(h.IntN(historyNames)/2*2 + application))
}

func (h *history) application() *fsmpb.Command {
	which := h.IntN(len(historyApplications))
	name := historyApplications[which]
	key, known := h.keys[name]
	if !known || h.chance(4) {
		return h.putApplication(name)
	}
	if h.chance(2) {
		return deleteApplication(&fsmpb.DeleteApplication{Name: name, Caller: h.authority()})
	}
	by := authority(key)
	if h.chance(4) {
		by = h.authority()
	}
	c := &fsmpb.Transact{Caller: by}
	for range 1 + h.IntN(3) {
		c.Transactions = append(c.Transactions, transaction(h.made, h.operation(which)))
		h.made++
	}
	return transact(c)
}

func (h *history) putApplication(name string) *fsmpb.Command {
	c := application(name, h.made)
	c.Create, c.Settings.Policy = h.chance(80), pick(h, append(historyPolicies, "default", "default"))
	if name == "desk" {
		c.Settings.Realm = session.PeopleOfCluster
	}
	if h.chance(20) {
		c.Caller = h.authority()
	}
	if !c.Create {
		c.Salt = nil
	}
	h.keys[name] = h.made
	h.made++
	return putApplication(c)
}

func (h *history) operation(which int) (op *fsmpb.Operation) {
	key := func() string { return fsm.SessionKey(session.KeyHash(h.name(which)), pick(h, []string{"", "sess:"})) }
	ttl, value := pick(h, []string{"300", "5000", "60000", "2000000"}), fmt.Sprint(h.IntN(3))
	op = pick(h, []*fsmpb.Operation{
		operation("get", key()), operation("get", key()), operation("del", key()), operation("pexpire", key(), ttl),
		operation("rename", key(), key()), operation("set", key(), value), operation("set", key(), value, "nx"),
		operation("set", key(), value, "keepttl"), operation("set", key(), value, "px", ttl),
		operation("set", key(), value, "px", ttl),
	})
	if op.Db = uint32(h.IntN(5) / 4); op.Name == "set" {
		hint := &fsmpb.OwnerHint{Owner: pick(h, append(historyPersons, "", "ann", "bob")), FreshIds: h.chance(10)}
		hint.LoginChangesId = h.chance(10)
		if op.Hints = append(op.Hints, hint); h.chance(10) && h.m != nil {
			hint.LoadedSeq = max(1, h.m.LastSeq()-h.Uint64N(5))
		}
	}
	return op
}
