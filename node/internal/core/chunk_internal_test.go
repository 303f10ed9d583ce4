package core

import (
	"context"
	"testing"
	"testing/synctest"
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
