package core

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

func TestFairLock_AlternatesOwnersAndSkipsCancelledCallers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var l fairLock
		l.lock(t.Context(), "a")
		cancelled, cancel := context.WithCancel(t.Context())
		order := ""
		for _, owner := range "aaaxbbc" {
			ctx := t.Context()
			if owner == 'x' {
				ctx = cancelled
			}
			go func() {
				if l.lock(ctx, string(owner)) {
					order += string(owner)
					l.unlock()
				}
			}()
			synctest.Wait()
		}
		cancel()
		synctest.Wait()
		l.unlock()
		synctest.Wait()
		if want := "abcaba"; order != want {
			t.Errorf("got the order %s, want %s", order, want)
		}
	})
}

func TestCommandOwner_IsCallersKeyHash(t *testing.T) {
	t.Parallel()
	transact := &fsmpb.Transact{Caller: &fsmpb.Caller{KeyHash: []byte("hash")}}
	if got := authorizingKeyHash(&fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: transact}}); string(
		got) != "hash" {
		t.Errorf("got owner %q, want the caller's key hash", got)
	}
	if got := authorizingKeyHash(&fsmpb.Command{
		Kind: &fsmpb.Command_ImportKeys{ImportKeys: &fsmpb.ImportKeys{}},
	}); got != nil {
		t.Errorf("got owner %q for a command without a caller", got)
	}
}
