// Package livejournal implements LiveJournal's client/server protocol, both flat and XML-RPC. It translates requests
// into calls of Service and contains no session rules. See docs/protocols/livejournal.md.
package livejournal

import (
	"context"
	"net/http"
	"runtime"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// Paths at which the protocol is served.
const (
	FlatPath    = "/interface/flat"
	OldFlatPath = "/cgi-bin/log.cgi" // the flat protocol's original path
	XMLRPCPath  = "/interface/xmlrpc"
)

// DefaultMaxUserName is LiveJournal's maximum user name length, in bytes.
const DefaultMaxUserName = 15

// Config configures the protocol. Start from DefaultConfig.
type Config struct {
	// Short and Long name the policies for sessions that a client requests with the expiration "short" or "long". Users
	// must be allowed these policies. Default: the presets of the same names.
	Short, Long string
	// MaxUserName is the maximum user name length, in bytes. Raise it if the cluster has longer names; old clients may not
	// support them. Default 15.
	MaxUserName int
}

// DefaultConfig returns the defaults documented on the fields of Config.
func DefaultConfig() Config {
	return Config{
		Short:       contract.PresetLiveJournalShort,
		Long:        contract.PresetLiveJournalLong,
		MaxUserName: DefaultMaxUserName,
	}
}

// Validate returns the first configuration error.
func (c Config) Validate() error {
	if c.MaxUserName < 1 || c.MaxUserName > session.MaxUserNameBytes {
		return session.Invalid("livejournal.maxUserName", "must be between 1 and %d", session.MaxUserNameBytes)
	}
	for _, name := range []string{c.Short, c.Long} {
		if err := contract.ValidatePolicyName(name); err != nil {
			return err
		}
	}
	return nil
}

// New returns the protocol for a server to mount. c must be valid.
func New(c Config, service Service) protocol.Protocol {
	h := &handler{config: c, service: service, parsers: fairqueue.NewSemaphore(runtime.GOMAXPROCS(0)/2, "XML-RPC calls")}
	flat := func(path string) protocol.Route {
		// GET is routed too, and gets LiveJournal's error that no mode (operation) was specified.
		return protocol.Route{
			Path:    path,
			Methods: []string{http.MethodPost, http.MethodGet},
			Revokes: true,
			Serve:   h.serveFlatProtocol,
			Fail:    flatProtocolErrorResponse,
		}
	}
	return protocol.Protocol{
		Name: "livejournal", Operations: supportedRequestModes(), RejectsCrossOrigin: true,
		Routes: []protocol.Route{
			flat(FlatPath), flat(OldFlatPath),
			{
				Path: XMLRPCPath, Methods: []string{http.MethodPost}, Revokes: true,
				Serve: h.serveXMLRPC, Fail: xmlrpcErrorResponse,
			},
		},
	}
}

// Service is the part of the session service that the protocol uses.
type Service interface {
	Login(context.Context, contract.Call, session.Login) (session.IssuedSession, error)
	Check(context.Context, contract.Call) (session.CheckResult, error)
	Peek(context.Context, contract.Call) (session.CheckResult, error)
	RevokeUserSessions(context.Context, contract.Call, string, session.UserSessionFilter) (session.RevokeResult, error)
	Identify(context.Context, contract.Call) (contract.IdentifyResult, error)
	IssueChallenge(context.Context, contract.Call) (contract.Challenge, error)
}

// handler serves requests in both forms of the protocol.
type handler struct {
	config  Config
	service Service
	parsers *fairqueue.Semaphore // for XML, by subnet
}

// The protocol's authentication and session modes.
const (
	modeChallenge = "getchallenge"
	modeLogin     = "login"
	modeGenerate  = "sessiongenerate"
	modeExpire    = "sessionexpire"
	modeCheck     = "checksession"
)

func supportedRequestModes() []string {
	return []string{modeChallenge, modeLogin, modeGenerate, modeExpire, modeCheck}
}

// dispatch executes a request whose mode has been validated.
func (h *handler) dispatch(ctx context.Context, r *request) (reply, error) {
	switch r.mode {
	case modeChallenge:
		return h.issueLoginChallenge(ctx, r)
	case modeLogin:
		return h.login(ctx, r)
	case modeGenerate:
		return h.generateSession(ctx, r)
	case modeExpire:
		return h.expireSessions(ctx, r)
	}
	return h.checkSession(ctx, r)
}
