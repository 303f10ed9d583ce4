package core

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// MoreSevere returns the error to report for a request of several writes. An unknown outcome takes precedence over a
// definite failure.
func MoreSevere(a, b error) error {
	if a == nil || session.CodeOf(b) == session.CodeOutcomeUnknown {
		return b
	}
	return a
}

// Write submits a command that has no result other than success.
func (c *Core) Write(ctx context.Context, command *fsmpb.Command) (session.ResponseMeta, error) {
	_, index, err := c.Submit(ctx, command)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return c.ResponseMetaForWrite(index), nil
}

// TakeShareOfReserve charges a flow for writes that this node is about to make by itself, and that the log will not
// limit. It charges nothing while the log accepts new data. It returns the error of Log.CheckSpace if the flow has used
// its share.
func (c *Core) TakeShareOfReserve(f batching.Flow, bytes int64) error {
	if full := c.log.CheckSpace(); full != nil && !c.log.TakeShare(f, bytes) {
		return full
	}
	return nil
}

// WriteUnlessExists submits a command that creates something, within the request timeout. CodeExists counts as success.
func (c *Core) WriteUnlessExists(ctx context.Context, command *fsmpb.Command) error {
	ctx, cancel := c.WithTimeout(ctx)
	defer cancel()
	if _, _, err := c.Submit(ctx, command); session.CodeOf(err) != session.CodeExists {
		return err
	}
	return nil
}
