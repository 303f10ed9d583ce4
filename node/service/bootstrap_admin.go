package service

import (
	"log/slog"
	"time"
)

// noAdminWarnInterval is the time between two warnings that the cluster has no admin.
const noAdminWarnInterval = 10 * time.Minute

// warnIfNoAdmin logs that the cluster has no admin and how to create one. It returns the monotonic time of the next
// check. It logs nothing if an LDAP directory is configured, because its groups can grant the admin role.
func (s *Service) warnIfNoAdmin(next time.Duration) time.Duration {
	now := s.config.Monotonic()
	if now < next || s.fsm.HasAdmin() || len(s.config.Authenticators) > 0 {
		return next
	}
	s.logger.Warn("the cluster has no admin to manage its users and policies",
		slog.String("make_one", "hydrastore user add admin --role admin --socket "+s.config.Socket))
	return now + noAdminWarnInterval
}
