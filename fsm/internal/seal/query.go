package seal

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Query asks every node whether its passphrases can derive some keys, which need not be known to the cluster. Queries
// and replies pass through the log without changing the state.
type Query struct {
	ID   uint64
	AtMS int64 // replicated time, so a node that replays the log can ignore old queries
	Keys []Key
}

// Reply is one node's reply to a Query.
type Reply struct {
	QueryID uint64
	Node    string
	Opens   bool // the node can derive all the keys
}

// Command returns the command that sends the query.
func (q Query) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_QuerySealKeys{
		QuerySealKeys: &fsmpb.QuerySealKeys{QueryId: q.ID, Keys: encodeKeys(q.Keys)},
	}}
}

// Command returns the command that sends the reply.
func (r Reply) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_ReplySealKeys{
		ReplySealKeys: &fsmpb.ReplySealKeys{QueryId: r.QueryID, Node: r.Node, CanDecrypt: r.Opens},
	}}
}

func (t *Table) querySealKeys(c *fsmpb.QuerySealKeys) *session.Error {
	if err := check.Count("keys", len(c.Keys), contract.MaxSealKeys); err != nil {
		return err
	}
	q := Query{ID: c.QueryId, AtMS: t.env.ClockMS}
	for _, m := range c.Keys {
		k, err := parseKey(m)
		if err != nil {
			return check.Within("keys", err)
		}
		q.Keys = append(q.Keys, k)
	}
	t.queries = append(t.queries, q)
	return nil
}

func (t *Table) replySealKeys(c *fsmpb.ReplySealKeys) {
	t.replies = append(t.replies, Reply{QueryID: c.QueryId, Node: c.Node, Opens: c.CanDecrypt})
}

// TakeMessages returns the queries and replies that were applied since the last call.
func (t *Table) TakeMessages() ([]Query, []Reply) {
	queries, replies := t.queries, t.replies
	t.queries, t.replies = nil, nil
	return queries, replies
}
