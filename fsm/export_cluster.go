package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// BeginImport is the command that lets another cluster be filled from this one, under the name of an origin.
func (c ExportedCluster) BeginImport(origin string) *fsmpb.BeginImport {
	out := &fsmpb.BeginImport{
		Origin: origin, SealKeys: movedSealKeys(c.Seals), LastSealKey: c.LastSeal, Floor: c.Floor, Version: c.Version,
		Limits: &fsmpb.StoredLimits{
			MaxSessions: uint32(c.Limits.MaxSessions), OnLimit: onLimitNumber(c.Limits.OnLimit), Version: c.Limits.Version,
		},
	}
	for _, p := range c.Policies {
		out.Policies = append(out.Policies, &fsmpb.StoredPolicy{Policy: PutWholePolicy(p), Version: p.Version})
	}
	return out
}

// PolicyHistory is what earlier forms of the policies still mean, in the form in which ImportRevisions takes it.
// laterMS is added to all instants.
func (c ExportedCluster) PolicyHistory(laterMS int64) (out []*fsmpb.StoredRevisions) {
	for _, p := range c.Revisions {
		if n := len(out); n == 0 || out[n-1].Policy != p.Name {
			out = append(out, &fsmpb.StoredRevisions{Policy: p.Name})
		}
		of := out[len(out)-1]
		of.Lifetimes = append(of.Lifetimes, &fsmpb.StoredLifetime{
			UntilMs: p.UntilMS + laterMS, LifetimeMs: p.AbsoluteLifetime.Milliseconds(),
		})
	}
	return out
}

// PutWholePolicy is the command that stores a policy with all its fields, whatever there was before.
func PutWholePolicy(p session.Policy) *fsmpb.PutPolicy {
	write, binding := fsmpb.AttributesWriter_ATTRIBUTES_WRITER_SERVICE, fsmpb.AddressBinding_ADDRESS_BINDING_OFF
	if p.AttributesWrite == session.WriteByBearer {
		write = fsmpb.AttributesWriter_ATTRIBUTES_WRITER_BEARER
	}
	switch p.BindAddress {
	case session.BindLog:
		binding = fsmpb.AddressBinding_ADDRESS_BINDING_LOG
	case session.BindStrict:
		binding = fsmpb.AddressBinding_ADDRESS_BINDING_STRICT
	}
	window := p.TouchWindow.Milliseconds()
	if p.TouchWindow == session.TouchWindowAuto {
		window = -1
	}
	local := p.Attributes == session.AttributesLocal
	idle, inactivity := p.IdleTimeout.Milliseconds(), p.InactivityTimeout.Milliseconds()
	absolute, grace := p.AbsoluteLifetime.Milliseconds(), p.RotateGrace.Milliseconds()
	perUser, perAddress, all := uint32(p.MaxSessionsPerUser), uint32(p.MaxSessionsPerAddress), uint32(p.MaxSessions)
	return &fsmpb.PutPolicy{
		Name: p.Name, Mode: fsmpb.PutPolicy_MODE_PUT,
		IdleMs: &idle, AbsoluteMs: &absolute, TouchWindowMs: &window, InactivityMs: &inactivity, RotateGraceMs: &grace,
		AttributesWrite: write, AttributesLocal: &local, BindAddress: binding,
		KeyFormat:   fsmpb.KeyFormat(keyFormatByte(p.KeyFormat) + 1),
		DeviceBound: fsmpb.DeviceBinding(slices.Index(deviceBindings[:], p.DeviceBound) + 1),
		NoTickle:    &p.NoTickle, PermanentAllowed: &p.PermanentAllowed, LongerIdleAllowed: &p.LongerIdleAllowed,
		MaxSessionsPerUser: &perUser, MaxSessionsPerAddress: &perAddress, MaxSessions: &all,
		OnLimit: onLimitNumber(p.OnLimit), SingleSession: &p.SingleSession, PermanentCounted: &p.PermanentCounted,
	}
}

func onLimitNumber(o session.OnLimit) fsmpb.OnLimit { return fsmpb.OnLimit(onLimitByte(o) + 1) }
