package server

import (
	"context"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// comparePollInterval is how often warnOnPolicyDrift polls a node that is not ready.
const comparePollInterval = 250 * time.Millisecond

// warnOnPolicyDrift warns if the cluster's policies differ from this node's configuration, which only supplies initial
// values. It blocks until the cluster is ready or ctx is done.
func (s *Server) warnOnPolicyDrift(ctx context.Context, configured []session.Policy) {
	if len(configured) == 0 {
		return
	}
	ticker := time.NewTicker(comparePollInterval)
	defer ticker.Stop()
	for {
		if s.node.Ready(false) == nil {
			if list, err := s.node.ListPolicies(ctx, contract.Call{Operator: true}); err == nil {
				s.logPolicyDrift(configured, list.Items)
				return
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Server) logPolicyDrift(configured, replicated []session.Policy) {
	now := map[string]session.Policy{}
	for _, p := range replicated {
		now[p.Name] = p
	}
	var differ []string
	for _, p := range configured {
		if !contract.SamePolicyRules(p, now[p.Name]) {
			differ = append(differ, p.Name)
		}
	}
	if len(differ) == 0 {
		s.log.Debug("the cluster's policies match the configuration")
	} else {
		s.log.Warn("the configured policies differ from the cluster's, which take precedence; apply the file's values with "+
			"hydrastore policy apply --from-config FILE (preview with --dry-run)",
			"policies", strings.Join(differ, ", "))
	}
}
