package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/staging"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxCommandBytes bounds an encoded command that is sent in chunks.
	MaxCommandBytes = staging.MaxCommandBytes
	// MaxChunkBytes bounds the data of one chunk.
	MaxChunkBytes = staging.MaxChunkBytes
	// MaxStagedPerNode is how many commands a node may send in chunks at a time. They must have different owners.
	MaxStagedPerNode = staging.MaxCommandsPerNode
)

// ErrStagingBusy rejects a large command whose chunks could not be staged; the command has no effect. The error's cause
// is OutdatedStaging.
func ErrStagingBusy() *session.Error { return staging.ErrBusy() }

// chunk stages a part of a large command, and applies the command with its last part.
func (s *state) chunk(c *fsmpb.Chunk, r *fsmpb.Result) *session.Error {
	whole, err := s.staging.Chunk(c)
	if whole == nil {
		return err
	}
	return s.apply(whole, r)
}
