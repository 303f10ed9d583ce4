package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// cheapAttributeBytes is the size of attributes up to which a response takes no turn.
	cheapAttributeBytes = 1 << 10
	// decryptionBytes is added to the size of a sealed attribute, whose key must be derived first.
	decryptionBytes = 256
	// responsesPerSlice suits responses of up to a millisecond; see fairqueue.TurnsConfig.
	responsesPerSlice = 16
)

// attributeTurns paces the decryption and encoding of large attributes. A short request can ask for them, and one read
// index or log entry can release thousands of such requests at once.
type attributeTurns struct {
	core  *core.Core
	fsm   *fsm.Machine
	local *localAttributes
	turns *fairqueue.Turns
	yield func() // nil, except in tests
}

func newAttributeTurns(c *core.Core, m *fsm.Machine, local *localAttributes) *attributeTurns {
	turns := fairqueue.NewTurns(fairqueue.TurnsConfig{
		Work: "requests of this caller for large attributes", PerSlice: responsesPerSlice,
	})
	return &attributeTurns{core: c, fsm: m, local: local, turns: turns}
}

// beforeRead precedes a response with the target's attributes. Errors: CodeOverloaded.
func (a *attributeTurns) beforeRead(ctx context.Context, t *access.Target) error {
	return a.take(ctx, t.Caller().Session(), t.Session().User, a.responseBytes(t.Session(), t.MayReadSealed()))
}

// beforeRepeat precedes the response to a retried login. Errors: CodeOverloaded.
func (a *attributeTurns) beforeRepeat(ctx context.Context, r *fsm.SessionRecord) error {
	return a.take(ctx, r, r.User, a.responseBytes(r, true))
}

// beforeWrite precedes a write whose response has the attributes of the session with the given key hash. The caller
// calls afterWrite once the write has succeeded. Errors: CodeOverloaded.
//
// afterWrite waits for the same turns again. It cannot reject a write that is applied, so the turns before the write
// bound its backlog.
func (a *attributeTurns) beforeWrite(ctx context.Context, keyHash []byte) (afterWrite func(), err error) {
	var r fsm.SessionRecord
	if len(keyHash) > 0 {
		r, _ = a.fsm.SessionByKey(session.KeyHash(keyHash)) // an unknown session takes no turn
	}
	bytes := a.responseBytes(&r, true)
	r.Attributes = nil // not needed during the write
	afterWrite = func() { _ = a.take(context.WithoutCancel(ctx), &r, r.User, bytes) }
	return afterWrite, a.take(ctx, &r, r.User, bytes)
}

// submit is core.Submit between the turns of beforeWrite.
func (a *attributeTurns) submit(ctx context.Context, keyHash []byte, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	afterWrite, err := a.beforeWrite(ctx, keyHash)
	if err != nil {
		return nil, 0, err
	}
	result, index, err := a.core.Submit(ctx, c)
	if err == nil {
		afterWrite()
	}
	return result, index, err
}

// take waits for the turns of a user's attributes, in the flow of the payer's session.
func (a *attributeTurns) take(ctx context.Context, payer *fsm.SessionRecord, user string, bytes int) error {
	if bytes <= cheapAttributeBytes {
		return nil
	}
	path := []string{flowOf(payer), user}
	err := fairqueue.TakeTurnsFor(bytes, func() error { return a.turns.TakeAt(ctx, path, a.yield) })
	if err != nil {
		a.core.CountShed(fsm.KeyOwner{Name: payer.User})
	}
	return err
}

// responseBytes returns the size of JSON that costs as much as a response with a session's attributes.
func (a *attributeTurns) responseBytes(r *fsm.SessionRecord, opensSealed bool) (bytes int) {
	if r.AttributesLocal {
		return a.local.sizeOf(r.ID)
	}
	for _, attribute := range r.Attributes {
		bytes += len(attribute.Name) + len(attribute.Value)
		if _, _, isSealed := fsm.SplitSealedValue(attribute.Value); isSealed && opensSealed {
			bytes += decryptionBytes
		}
	}
	return bytes
}

// flowOf returns the flow of a caller's expensive responses. A service can log in any number of users, so those of one
// policy's services share a flow.
func flowOf(caller *fsm.SessionRecord) string {
	if caller.Confined {
		return "policy " + caller.Policy
	}
	return "user " + caller.User
}
