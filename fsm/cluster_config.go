package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// encodeClusterConfig returns what all sessions share: policies in the order of their names, seal keys, limits and
// counters.
func (s *state) encodeClusterConfig() *fsmpb.BeginImport {
	c := &fsmpb.BeginImport{
		Floor: s.users.floor, Version: s.version,
		Limits: &fsmpb.StoredLimits{
			MaxSessions: uint32(s.limits.MaxSessions), OnLimit: onLimits.encode(&s.limits.OnLimit), Version: s.limits.Version,
			MaxUserBytes: s.limits.MaxUserBytes,
		},
	}
	s.seals.Export(c)
	for _, p := range s.policies.sorted() {
		c.Policies = append(c.Policies, &fsmpb.StoredPolicy{Policy: ReplacePolicyCommand(p.Policy), Version: p.Version})
	}
	return c
}

type decodedClusterConfig struct {
	policies []*policy
	seals    seal.Import
	limits   session.ClusterLimits
}

func (s *state) decodeClusterConfig(
	c *fsmpb.BeginImport, b recordBounds,
) (in decodedClusterConfig, err *session.Error) {
	if c == nil {
		return in, session.Invalid("version", "is missing")
	}
	if err := check.Range("version", max(c.Version, c.Floor), 0, b.counter); err != nil {
		return in, err
	}
	if in.policies, err = s.decodePolicies(c); err != nil {
		return in, err
	}
	if in.seals, err = s.seals.PrepareImport(c); err != nil {
		return in, err
	}
	in.limits = session.ClusterLimits{
		MaxSessions: int(c.Limits.GetMaxSessions()), OnLimit: onLimits.decode(c.Limits.GetOnLimit()),
		MaxUserBytes: c.Limits.GetMaxUserBytes(), Version: c.Limits.GetVersion(),
	}
	if err := contract.ValidateClusterLimits(in.limits); err != nil {
		return in, invalidValue("limits", err)
	}
	return in, check.That("limits", in.limits.Version <= c.Version, "have a version above the cluster's")
}

// installClusterConfig fills a state that has no policies, users or sessions.
func (s *state) installClusterConfig(c *fsmpb.BeginImport, in decodedClusterConfig) {
	for _, p := range in.policies {
		s.policies.add(p)
	}
	s.seals.Import(in.seals)
	s.limits = in.limits
	s.users.floor = max(s.users.floor, c.Floor)
	s.version = max(s.version, c.Version)
}
