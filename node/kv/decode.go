package kv

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// maxLargeDecodes is how many values a node decodes at once beyond profile.SmallDecodeBytes. One application gets half.
const maxLargeDecodes = 2

const errValueTooComplex keyspace.Error = keyspace.CodeTooLarge +
	" decoding the session value takes too much memory or time; store less, or compress it in fewer blocks"

// valueDecoder bounds the decoding of session values for one request. A few compressed bytes can stand for millions of
// objects, so the size of a request says nothing about this cost. It is not safe for concurrent use.
type valueDecoder struct {
	ctx          context.Context      // of the request
	quickSlots   *fairqueue.Semaphore // within the allowance
	largeSlots   *fairqueue.Semaphore // beyond it
	processors   processors           // also beyond it
	application  string
	allowance    int  // bytes that the request may still decode in a quick slot
	hasProcessor bool // the caller holds one, as a script does
}

func (s *Service) newValueDecoder(ctx context.Context, application string) valueDecoder {
	return valueDecoder{
		ctx: ctx, quickSlots: s.quickSlots.commands, largeSlots: s.decodeSlots, processors: s.processors,
		application: application, allowance: profile.SmallDecodeBytes,
	}
}

// decode calls read with content, within the request's allowance. If that does not suffice, it waits for a slot for
// large values and calls read again, so that waiting requests hold no decoded objects. Errors: errValueTooComplex,
// after which read has seen unreadable content; CodeOverloaded and CodeInternal, after which the caller must discard
// its results.
func (d *valueDecoder) decode(content profile.RedisKeyContent, read func(profile.RedisKeyContent)) error {
	if complete, err := d.decodeWithinAllowance(content, read); complete || err != nil {
		return err
	}
	if !d.hasProcessor {
		releaseProcessor, err := d.processors.acquire(d.ctx, d.application, computesDecode)
		if err != nil {
			return err
		}
		defer releaseProcessor()
	}
	release, err := d.largeSlots.Acquire(d.ctx, d.application)
	if err != nil {
		return err
	}
	defer release()
	budget := payload.NewBudget(d.ctx, profile.MaxDecodeBytes)
	done := make(chan error)
	go func() { // a deeply nested value grows the stack, which a connection's goroutine would keep
		done <- readOrRecover(content.WithBudget(budget), read)
	}()
	switch err := <-done; {
	case err != nil:
		return err
	case d.ctx.Err() != nil:
		return fairqueue.ErrOverloaded(largeDecodes)
	case budget.Exhausted():
		return errValueTooComplex
	}
	return nil
}

// largeDecodes names the work of Service.decodeSlots in errors.
const largeDecodes = "large session values"

func (d *valueDecoder) decodeWithinAllowance(
	content profile.RedisKeyContent, read func(profile.RedisKeyContent),
) (complete bool, err error) {
	release, err := d.quickSlots.Acquire(d.ctx, d.application)
	if err != nil {
		return false, err
	}
	defer release()
	budget := payload.NewBudget(d.ctx, d.allowance)
	err = readOrRecover(content.WithBudget(budget), read)
	d.allowance = budget.Remaining()
	return !budget.Exhausted(), err
}

// readOrRecover turns a decoder's panic into an error. Every node decodes a stored value, so it would stop them all.
func readOrRecover(content profile.RedisKeyContent, read func(profile.RedisKeyContent)) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = contract.ErrInternal("decode a session value", fmt.Errorf("panic: %v\n%s", cause, debug.Stack()))
		}
	}()
	read(content)
	return nil
}
