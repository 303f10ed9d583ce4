package faircom

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Name is the protocol name in metrics and logs.
const Name = "faircom"

// DefaultPath is FairCom's endpoint path.
const DefaultPath = "/api"

// Config is copied by New. Start from DefaultConfig.
type Config struct {
	Path string // default DefaultPath. Subpaths are accepted too, because FairCom's clients use some
	// Defaults are the settings of sessions that do not override them: FairCom's jsonActionApiDefaults.
	Defaults SessionDefaults
	// Host describes this node in responses.
	Host HostInfo
	// Version is the program version, returned as serverVersion.
	Version string
}

// SessionDefaults holds a session's default settings. Names and values follow FairCom.
type SessionDefaults struct {
	API, BinaryFormat, DatabaseName, Debug, OwnerName string
	ResponseOptions                                   ResponseOptions
	IdleCursorTimeoutSeconds                          int
	RetentionPolicy, RetentionUnit                    string
	RetentionPeriod                                   int
}

// ResponseOptions are FairCom's formatting options for query results.
type ResponseOptions struct {
	BinaryFormat string `json:"binaryFormat"`
	DataFormat   string `json:"dataFormat"`
	NumberFormat string `json:"numberFormat"`
}

// HostInfo describes the responding node.
type HostInfo struct {
	Name           string
	UUID           string
	Addresses      []string
	ServerNamePort string
	SQLPort        int
}

// DefaultConfig returns the values from FairCom's documented example.
func DefaultConfig() Config {
	return Config{
		Path: DefaultPath,
		Defaults: SessionDefaults{
			API: "hub", BinaryFormat: "hex", DatabaseName: "faircom", Debug: "max", OwnerName: "admin",
			ResponseOptions:          ResponseOptions{BinaryFormat: "hex", DataFormat: "objects", NumberFormat: "number"},
			IdleCursorTimeoutSeconds: 600, RetentionPolicy: "autoPurge", RetentionUnit: "week", RetentionPeriod: 4,
		},
	}
}

// Limits of this protocol, in addition to the session limits.
const (
	MaxSettingBytes     = 256  // per session setting
	MaxDescriptionBytes = 1024 // per session description
	MaxRequestIDBytes   = 256
	MaxTokensDescribed  = 64   // authTokens per describeSessions
	MaxSessionsListed   = 2048 // per response
	maxTokenBytes       = 256  // longer tokens are invalid and are not echoed
)

// Service is the part of the session service that the protocol uses.
type Service interface {
	Login(context.Context, contract.Call, session.Login) (session.IssuedSession, error)
	Logout(context.Context, contract.Call) (session.ResponseMeta, error)
	Check(context.Context, contract.Call) (session.CheckResult, error)
	Peek(context.Context, contract.Call) (session.CheckResult, error)
	ListSessions(context.Context, contract.Call, session.Filter, session.PageRequest) (session.SessionList, error)
	Ready(local bool) error
	// Alter changes the caller's per-session settings and touches the session. Setting an idle timeout fails with
	// CodeConflict if the session is permanent, and with CodeForbidden if it exceeds the policy's limit.
	Alter(context.Context, contract.Call, contract.SessionChange) (session.CheckResult, error)
}

// handler serves one node. It is stateless.
type handler struct {
	config  Config
	service Service
}

// New returns the protocol backed by service.
func New(config Config, service Service) protocol.Protocol {
	r := &handler{config: config, service: service}
	return protocol.Protocol{
		Name: Name, Operations: actionNames(), RejectsCrossOrigin: true,
		Routes: []protocol.Route{{
			Path: config.Path, Below: true, Methods: []string{http.MethodPost}, Revokes: true,
			Serve: r.serve, Fail: errorResponse,
		}},
	}
}

func (h *handler) serve(ctx context.Context, request *protocol.Request) (protocol.Response, error) {
	e, err := parseEnvelope(request.Body)
	if err != nil {
		return protocol.Response{}, &requestError{envelope: e, err: err}
	}
	act, known := actionTable()[e.action]
	if !known {
		return protocol.Response{}, &requestError{envelope: e, err: errUnknownAction()}
	}
	c := &actionCall{handler: h, ctx: ctx, Call: request.Call, envelope: e, reserveMemory: request.ReserveMemory}
	result, err := act(c)
	if err != nil {
		return protocol.Response{}, &requestError{envelope: e, err: err}
	}
	return e.successResponse(result, c), nil
}
