package core

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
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

func TestSubmit_ValidatesLargeCommandBeforeItsFirstChunk(t *testing.T) {
	t.Parallel()
	c := New(Config{CommandBytes: 1000}, fsm.New(fsm.Options{}), nil) // without a log, a chunk would panic
	_, _, err := c.Submit(t.Context(), &fsmpb.Command{Kind: &fsmpb.Command_DeleteUser{
		DeleteUser: &fsmpb.DeleteUser{Name: strings.Repeat("\xff", 2000)},
	}})
	if session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("got %v, want %s", err, session.CodeInvalid)
	}
}
