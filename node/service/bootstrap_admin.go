package service

import (
	"log/slog"
	"time"
)

// adminPause is how long an operator is left alone between two warnings that there is no admin.
const adminPause = 10 * time.Minute

// warnOfNoAdmin says that the cluster has no admin, and how to make one. It returns when to look again, by the
// service's monotonic clock. Directories can give their users the role, so nothing is said where there are any.
func (s *Service) warnOfNoAdmin(next time.Duration) time.Duration {
	now := s.config.Monotonic()
	if now < next || s.fsm.HasAdmin() || len(s.config.Authenticators) > 0 {
		return next
	}
	s.logger.Warn("the cluster has no admin: nobody can manage its users and policies",
		slog.String("make_one", "hydrastore user add admin --role admin --socket "+s.config.Socket))
	return now + adminPause
}
