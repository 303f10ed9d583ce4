package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Outcome is the result of a transaction.
type Outcome struct {
	contract.TransactionResult
	// Conflict means that the transaction had no effect, because the data that a script read has changed, or another
	// transaction has reserved the keys.
	Conflict bool
	Loaded   []*fsmpb.LoadedSession // the first few session keys that were read
	// Unparsed has the session keys whose new value no node has seen, as after APPEND, or RENAME of a plain key. Their
	// owner may be wrong until the node that submitted the transaction has read them.
	Unparsed []*fsmpb.KeyName
}

func (o Outcome) toProto() *fsmpb.Outcome {
	out := &fsmpb.Outcome{Replies: repliesToProto(o.Replies), Aborted: o.Aborted, Loaded: o.Loaded, Unparsed: o.Unparsed}
	if o.Err != nil {
		out.Error = o.Err.Error()
	}
	return out
}

// OutcomeFromProto converts an outcome from the log.
func OutcomeFromProto(o *fsmpb.Outcome) Outcome {
	out := Outcome{Loaded: o.Loaded, Unparsed: o.Unparsed}
	out.Replies = repliesFromProto(o.Replies)
	out.Aborted = o.Aborted
	if o.Error != "" {
		out.Err = keyspace.Error(o.Error)
	}
	return out
}

func repliesToProto(replies []keyspace.Reply) (out []*fsmpb.Reply) {
	for _, r := range replies {
		out = append(out, &fsmpb.Reply{Kind: uint32(r.Kind), Int: r.Int, Str: []byte(r.Str), Elems: repliesToProto(r.Elems)})
	}
	return out
}

func repliesFromProto(replies []*fsmpb.Reply) (out []keyspace.Reply) {
	for _, r := range replies {
		out = append(out, keyspace.Reply{
			Kind: keyspace.Kind(r.Kind), Int: r.Int, Str: string(r.Str), Elems: repliesFromProto(r.Elems),
		})
	}
	return out
}

func (o Outcome) mayCommit() bool { return o.Err == nil && !o.Aborted && !o.Conflict }
