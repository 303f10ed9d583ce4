// Package authn verifies that users are who they claim to be: passwords and their digests, the login throttle,
// challenges and second factors. It creates no sessions and checks no permissions.
package authn

import (
	"io"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
)

// Config configures the authentication of a node. Fields are required unless their comment gives a default.
type Config struct {
	Core    *core.Core
	FSM     *fsm.Machine
	Log     core.Log
	Sealing *sealing.Keyring

	Hasher         *auth.Hasher
	Authenticators []auth.Authenticator // for users without a local password; closed by Passwords.Close; nil = none
	Limits         auth.LoginThrottle
	ReportFailures bool // submit failed logins for the audit log

	Monotonic func() time.Duration // time since an arbitrary fixed point
	Random    io.Reader
	Logger    *slog.Logger
}

// NewThrottle returns the login throttle. Like Challenges and SecondFactors, it keeps its state in the log.
func NewThrottle(c Config) *Throttle {
	return &Throttle{core: c.Core, fsm: c.FSM, log: c.Log, limits: c.Limits}
}

// NewChallenges returns the issuer of login challenges.
func NewChallenges(c Config) *Challenges {
	return &Challenges{
		core: c.Core, fsm: c.FSM, log: c.Log, sealing: c.Sealing, throttle: NewThrottle(c), random: c.Random,
		logger: c.Logger,
	}
}

// NewSecondFactors returns the verifier of second factors.
func NewSecondFactors(c Config) *SecondFactors {
	return &SecondFactors{
		core: c.Core, fsm: c.FSM, log: c.Log, sealing: c.Sealing, challenges: NewChallenges(c), random: c.Random,
		qrCodeSlots: newQRCodeSlots(),
	}
}

// NewPasswords returns the password checker. A node needs exactly one, because it owns the queues of the checks.
func NewPasswords(c Config) *Passwords {
	pw := &Passwords{
		core: c.Core, fsm: c.FSM, sealing: c.Sealing,
		throttle: NewThrottle(c), challenges: NewChallenges(c), factors: NewSecondFactors(c),
		hasher: c.Hasher, authenticators: c.Authenticators, logger: c.Logger, metrics: newMetrics(c.Authenticators),
	}
	pw.localChecks, pw.remoteChecks = c.Limits.NewPasswordCheckQueues(c.Hasher, c.Authenticators)
	pw.challengeQuota = &challengeQuota{fsm: c.FSM, monotonic: c.Monotonic}
	pw.chain = auth.NewAuthenticatorChain(c.Hasher, c.Authenticators, pw.recordAuthentication)
	if c.ReportFailures {
		pw.failures = newFailureReporter(c.Core, c.Monotonic, c.Logger)
	}
	return pw
}
