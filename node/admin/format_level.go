package admin

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// raiseFormatLevel raises the format level to the lowest one that the members have announced, so that an old node never
// receives an entry that it cannot apply.
func (s *Seeder) raiseFormatLevel(ctx context.Context) error {
	level := min(fsm.SupportedFormatLevel, commonFormatLevel(s.cluster.Members()))
	if level <= s.fsm.FormatLevel() {
		return nil // SeedDefaults retries until the cluster has this release's level
	}
	return s.core.WriteUnlessExists(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_SetFormatLevel{SetFormatLevel: &fsmpb.SetFormatLevel{Level: level}}},
	)
}

// commonFormatLevel returns the highest level that all members support. It is 0 while one of them has not announced its
// level, and while the members are unknown, as they are on a server that has not reached its store yet.
func commonFormatLevel(members []session.Member) (level uint32) {
	for i, m := range members {
		if i == 0 || m.FormatLevel < level {
			level = m.FormatLevel
		}
	}
	return level
}
