package sealing

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxProbeAge is the age after which a probe (a log command that queries which keys each node can derive) is ignored,
	// because a starting node replays old ones.
	maxProbeAge = 30 * time.Second
	// maxQueuedProbes bounds the queries from CheckKeysOnNodes that wait for this node's response. The sender repeats a
	// query that was dropped.
	maxQueuedProbes = 4
)

// CheckKeysOnNodes probes all nodes through the log and returns nil if each can derive all the keys. CodeConflict: a
// node lacks the passphrase or is down. CodeUnavailable: a node was still deriving keys when ctx was done; it caches
// its progress, so retry.
func (kr *Keyring) CheckKeysOnNodes(ctx context.Context, keys []fsm.SealKey) error {
	if len(keys) == 0 {
		return nil
	}
	q := fsm.SealKeyQuery{ID: rand.Uint64(), Keys: keys}
	responses := make(chan fsm.SealKeyReply, contract.MaxSealHolders)
	kr.pendingProbes.Store(q.ID, responses)
	defer kr.pendingProbes.Delete(q.ID)
	result, _, err := kr.log.Submit(ctx, q.Command())
	if err != nil {
		return err
	}
	if err := fsm.ResultError(result); err != nil {
		return fmt.Errorf("probe which seal keys the nodes can derive: %w", err)
	}
	responded, cannot := map[string]bool{}, []string(nil)
	for {
		members := kr.nodes.Members()
		i := slices.IndexFunc(members, func(m session.Member) bool { return !responded[m.ID] })
		if i < 0 {
			return errNodesLackSealKeys(cannot)
		}
		select {
		case a := <-responses:
			responded[a.Node] = true
			if !a.Opens {
				cannot = append(cannot, memberName(members, a.Node))
			}
		case <-ctx.Done():
			return cmp.Or(errNodesLackSealKeys(cannot), errKeyCheckUnanswered(members[i]))
		}
	}
}

func memberName(members []session.Member, id string) string {
	if i := slices.IndexFunc(members, func(m session.Member) bool { return m.ID == id }); i >= 0 {
		return cmp.Or(members[i].Name, id)
	}
	return id
}

// errNodesLackSealKeys returns nil if nodes is empty.
func errNodesLackSealKeys(nodes []string) error {
	if len(nodes) == 0 {
		return nil
	}
	slices.Sort(nodes)
	return session.Errorf(
		session.CodeConflict,
		"some sealed values cannot be opened with any passphrase of node %s: set its encryption.passphrase, or one of "+
			"its encryption.previous_passphrases, to that of the source cluster",
		strings.Join(nodes, ", nor of node "),
	)
}

func errKeyCheckUnanswered(m session.Member) error {
	if m.State != session.Alive {
		return session.Errorf(
			session.CodeConflict,
			"node %s cannot confirm that it can open the sealed values, because it is %s: start it, or remove it from the "+
				"cluster",
			m.Name,
			m.State,
		)
	}
	return &session.Error{
		Code: session.CodeUnavailable, Field: contract.SealsField, RetryAfter: time.Second,
		Message: fmt.Sprintf("node %s is still checking whether it can open the sealed values; try again", m.Name),
	}
}

// OnApply must be called for each entry that the state machine has applied. It does not block.
func (kr *Keyring) OnApply(a *fsm.ApplyResult) {
	for _, q := range a.SealQueries {
		select {
		case kr.probes <- q:
		default:
		}
	}
	for _, response := range a.SealReplies {
		if waiting, ok := kr.pendingProbes.Load(response.QueryID); ok {
			select {
			case waiting.(chan fsm.SealKeyReply) <- response:
			default:
			}
		}
	}
}

// respondToSealKeyQuery tries to derive the encryption keys that q lists and writes the result to the log. If that
// fails, the sender repeats the query.
func (kr *Keyring) respondToSealKeyQuery(ctx context.Context, q fsm.SealKeyQuery) {
	if kr.machine.ClockMS()-q.AtMS > maxProbeAge.Milliseconds() {
		return
	}
	opens := true
	for _, k := range slices.Backward(q.Keys) { // newest first
		if ctx.Err() != nil {
			return
		}
		if opens = kr.deriver.derive(keyParamsOf(k)).key != nil; !opens {
			break
		}
	}
	ctx, cancel := context.WithTimeout(ctx, kr.config.Timeout)
	defer cancel()
	_, _, _ = kr.log.Submit(ctx, fsm.SealKeyReply{QueryID: q.ID, Node: kr.nodes.NodeID(), Opens: opens}.Command())
}
