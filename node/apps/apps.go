// Package apps serves the requests about applications, the clients of the Redis port. Package kv runs their commands.
package apps

import (
	"context"
	"io"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

// Sessions is what this package needs of package sessions.
type Sessions interface {
	RevokeApplicationSessions(ctx context.Context, p *access.Principal, application string) (session.RevokeResult, error)
}

// Config configures an ApplicationService. All fields are required.
type Config struct {
	Core       *core.Core
	FSM        *fsm.Machine
	Log        core.Log
	KV         *kv.Service
	Authorizer *access.Authorizer
	Sessions   Sessions
	Random     io.Reader
}

// New returns the application service of a node.
func New(c Config) *ApplicationService {
	return &ApplicationService{
		core: c.Core, fsm: c.FSM, log: c.Log, kv: c.KV, authorizer: c.Authorizer, sessions: c.Sessions, random: c.Random,
	}
}
