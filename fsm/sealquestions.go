package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// SealQuestion asks every node whether its passwords open what is sealed with some keys. The cluster need not know the
// keys. Questions and answers pass through the log and leave nothing in the state.
type SealQuestion struct {
	ID   uint64
	AtMS int64 // the replicated clock then: a node that reads the log again meets old questions
	Keys []SealKey
}

// SealAnswer is what one node answers.
type SealAnswer struct {
	Question uint64
	Node     string
	Opens    bool // what all of the keys have sealed
}

// Command asks the question.
func (q SealQuestion) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_QuerySealKeys{
		QuerySealKeys: &fsmpb.QuerySealKeys{QueryId: q.ID, Keys: encodeSealKeys(q.Keys)},
	}}
}

// Command gives the answer.
func (a SealAnswer) Command() *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_ReplySealKeys{
		ReplySealKeys: &fsmpb.ReplySealKeys{QueryId: a.Question, Node: a.Node, CanDecrypt: a.Opens},
	}}
}

func (s *state) askSealKeys(c *fsmpb.QuerySealKeys) *session.Error {
	q := SealQuestion{ID: c.QueryId, AtMS: s.clock}
	if len(c.Keys) > session.MaxSealKeys {
		return errMalformed()
	}
	for _, m := range c.Keys {
		k, ok := decodeSealKey(m)
		if !ok {
			return errMalformed()
		}
		q.Keys = append(q.Keys, k)
	}
	s.sealQuestions = append(s.sealQuestions, q)
	return nil
}

func (s *state) answerSealKeys(c *fsmpb.ReplySealKeys) {
	s.sealAnswers = append(s.sealAnswers, SealAnswer{Question: c.QueryId, Node: c.Node, Opens: c.CanDecrypt})
}

func encodeSealKeys(keys []SealKey) (out []*fsmpb.StoredSealKey) {
	for _, k := range keys {
		out = append(out, &fsmpb.StoredSealKey{
			Id: k.ID, Salt: k.Salt[:], MemoryKib: k.MemoryKiB, Iterations: k.Iterations, Parallelism: uint32(k.Parallelism),
			Check: k.Check[:],
		})
	}
	return out
}

// decodeSealKey validates a key. It ignores the id.
func decodeSealKey(m *fsmpb.StoredSealKey) (SealKey, bool) {
	return sealKeyOf(&fsmpb.PutSealKey{
		Salt: m.Salt, MemoryKib: m.MemoryKib, Iterations: m.Iterations, Parallelism: m.Parallelism, Check: m.Check,
	})
}
