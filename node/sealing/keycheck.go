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
	"github.com/hydrastore/hydrastore/session"
)

const (
	// questionAge is how old a question is that nobody waits for any more: a node that starts reads old ones again.
	questionAge = 30 * time.Second
	// maxQuestions bounds the questions that wait for this node. It is asked again where it has missed one.
	maxQuestions = 4
)

// OpensEverywhere asks all nodes, through the log, whether their passwords open what the keys have sealed. It returns
// nil when all do. CodeConflict: a node lacks the password, or is down. CodeUnavailable: a node was still deriving keys
// when ctx ended. It keeps what it has derived, so ask again.
func (s *Ring) OpensEverywhere(ctx context.Context, keys []fsm.SealKey) error {
	if len(keys) == 0 {
		return nil
	}
	q := fsm.SealQuestion{ID: rand.Uint64(), Keys: keys}
	answers := make(chan fsm.SealAnswer, session.MaxSealHolders)
	s.asking.Store(q.ID, answers)
	defer s.asking.Delete(q.ID)
	result, _, err := s.log.Submit(ctx, q.Command())
	if err != nil {
		return err
	}
	if err := fsm.Refused(result); err != nil {
		return fmt.Errorf("ask which seal keys the nodes can derive: %w", err)
	}
	answered, cannot := map[string]bool{}, []string(nil)
	for {
		members := s.nodes.Members()
		i := slices.IndexFunc(members, func(m session.Member) bool { return !answered[m.ID] })
		if i < 0 {
			return errCannotOpen(cannot)
		}
		select {
		case a := <-answers:
			if answered[a.Node] = true; !a.Opens {
				cannot = append(cannot, nameOf(members, a.Node))
			}
		case <-ctx.Done():
			return cmp.Or(errCannotOpen(cannot), errSilent(members[i]))
		}
	}
}

func nameOf(members []session.Member, id string) string {
	if i := slices.IndexFunc(members, func(m session.Member) bool { return m.ID == id }); i >= 0 {
		return members[i].Name
	}
	return id
}

// errCannotOpen is nil where there are no such nodes.
func errCannotOpen(nodes []string) error {
	if len(nodes) == 0 {
		return nil
	}
	slices.Sort(nodes)
	return session.Errorf(
		session.CodeConflict,
		"what is sealed there opens with no password of node %s, at least in part: "+
			"give its encryption.passphrase, or one of encryption.previous_passphrases, the value of the cluster that the "+
			"sessions come from",
		strings.Join(nodes, ", nor of node "),
	)
}

func errSilent(m session.Member) error {
	if m.State != session.Alive {
		return session.Errorf(
			session.CodeConflict,
			"node %s does not say whether it can open what is sealed there, for it is "+
				"%s: start it, or remove it from the cluster",
			m.Name,
			m.State,
		)
	}
	return &session.Error{
		Code: session.CodeUnavailable, Field: session.SealsField, RetryAfter: time.Second,
		Message: fmt.Sprintf("node %s is still looking whether it can open what is sealed there: ask again", m.Name),
	}
}

// Applied is to be called for each entry that the state machine has applied. It does not block.
func (s *Ring) Applied(a *fsm.Applied) {
	for _, q := range a.SealQuestions {
		select {
		case s.questions <- q:
		default:
		}
	}
	for _, answer := range a.SealAnswers {
		if waiting, ok := s.asking.Load(answer.Question); ok {
			select {
			case waiting.(chan fsm.SealAnswer) <- answer:
			default:
			}
		}
	}
}

// answer derives what a question asks for, and says what came of it. If that fails, the question comes again.
func (s *Ring) answer(ctx context.Context, q fsm.SealQuestion) {
	if s.machine.ClockMS()-q.AtMS > questionAge.Milliseconds() {
		return
	}
	opens := true
	for _, k := range slices.Backward(q.Keys) { // the newest is the likeliest
		if ctx.Err() != nil {
			return
		}
		if opens = s.derivations.derive(recipeOf(k)).key != nil; !opens {
			break
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	_, _, _ = s.log.Submit(ctx, fsm.SealAnswer{Question: q.ID, Node: s.nodes.NodeID(), Opens: opens}.Command())
}
