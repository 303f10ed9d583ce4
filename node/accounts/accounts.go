// Package accounts serves the requests about users: their accounts, passwords, groups and second factors.
package accounts

import (
	"io"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
)

// Config configures the services. Fields are required unless their comment gives a default.
type Config struct {
	Core          *core.Core
	FSM           *fsm.Machine
	Log           core.Log
	Sealing       *sealing.Keyring
	Authorizer    *access.Authorizer
	Passwords     *authn.Passwords
	Throttle      *authn.Throttle
	SecondFactors *authn.SecondFactors
	Hasher        *auth.Hasher

	PasswordRules passwordpolicy.Rules
	SetupPage     string // the URL or path that setup links open; "" = there are no login pages

	Owner string // this node's id if session counts cover only its node-local sessions; "" = the whole cluster

	Random io.Reader
	Logger *slog.Logger
}

// Accounts groups the services of this package, whose methods are safe for concurrent use.
type Accounts struct {
	*UserService
	*SearchService
	*SecondFactorService
	*CallerService
}

// New returns the account services of a node.
func New(c Config) *Accounts {
	return &Accounts{
		UserService: &UserService{
			core: c.Core, fsm: c.FSM, log: c.Log, sealing: c.Sealing, authorizer: c.Authorizer, passwords: c.Passwords,
			throttle: c.Throttle, hasher: c.Hasher, owner: c.Owner, logger: c.Logger,
			factors: c.SecondFactors, rules: c.PasswordRules, setupPage: c.SetupPage,
		},
		SearchService: &SearchService{core: c.Core, fsm: c.FSM, authorizer: c.Authorizer, owner: c.Owner},
		SecondFactorService: &SecondFactorService{
			core: c.Core, fsm: c.FSM, authorizer: c.Authorizer, factors: c.SecondFactors, random: c.Random,
		},
		CallerService: &CallerService{core: c.Core, authorizer: c.Authorizer},
	}
}
