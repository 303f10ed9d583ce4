package transport

import (
	"cmp"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const defaultTimeout = 10 * time.Second

// StreamConfig configures a Raft transport over connections. A zero field selects its default.
type StreamConfig struct {
	// Streams dials and accepts connections. The transport closes it. Required.
	Streams raft.StreamLayer
	// Addresses resolves a peer's address by id, so that addresses can change. Default: the address in the Raft
	// configuration.
	Addresses raft.ServerAddressProvider
	// MaxPool is the number of idle connections kept per peer. Default 3: for heartbeats, entries, and everything else.
	MaxPool int
	// Timeout limits one RPC. A snapshot gets as much for each 256 KiB, while it makes progress. Lower values detect a
	// dead peer sooner, but resend entries to a peer with a slow disk. Default 10 s.
	Timeout time.Duration
	// AppendAllowance is how much longer than a small request a large one should take. It must be well below the
	// leader's lease, because a follower responds to no heartbeat during its write. Default 250 ms.
	AppendAllowance time.Duration
	// TransferTimeout limits TimeoutNow, including its dial. Default 10 s.
	TransferTimeout time.Duration
	// Replicates makes messages wait for an unreachable follower; see EnableFollowerBackoff. Default: they fail
	// immediately.
	Replicates IsLeaderOfPeerFunc
	// Logger is for the library; default: nothing is logged.
	Logger hclog.Logger
	// Faults is for tests; default: none.
	Faults FaultInjector
}

// NewStreamTransport returns a Transport that wraps a new raft.NetworkTransport. It starts a goroutine that accepts
// connections until Close.
func NewStreamTransport(cfg StreamConfig) (*Transport, error) {
	if cfg.Streams == nil {
		return nil, errors.New("transport.StreamConfig.Streams is required")
	}
	if cfg.MaxPool == 0 {
		cfg.MaxPool = 3
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = defaultTimeout
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	t := New(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  stallLimitedStreams{cfg.Streams, cfg.Timeout},
		ServerAddressProvider:   cfg.Addresses,
		MaxPool:                 cfg.MaxPool,
		MaxRPCsInFlight:         1, // disables pipelining, like AppendEntriesPipeline
		Timeout:                 cfg.Timeout,
		MsgpackUseNewTimeFormat: true,
		Logger:                  cfg.Logger,
	}), cfg.Faults)
	t.poolSize = cfg.MaxPool
	t.sizer.allowance = cmp.Or(cfg.AppendAllowance, defaultAppendAllowance)
	t.transferTimeout = cmp.Or(cfg.TransferTimeout, defaultTimeout)
	t.EnableFollowerBackoff(cfg.Replicates)
	return t, nil
}
