package servicetest_test

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// corpDirectory accepts every user of its domain.
type corpDirectory struct{ adminDirectory }

func (corpDirectory) Domain() string { return "corp" }

func (corpDirectory) Authenticate(context.Context, string, string) (auth.GrantedPermissions, error) {
	return auth.GrantedPermissions{}, nil
}

type hungDirectory struct{ adminDirectory }

func (hungDirectory) Authenticate(ctx context.Context, _, _ string) (auth.GrantedPermissions, error) {
	<-ctx.Done()
	return auth.GrantedPermissions{}, auth.ErrTimedOut
}

func TestDirectory_OutageSparesUsersOfOtherDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{hungDirectory{}, corpDirectory{}}})
		login := func(user string, network byte) error {
			call := contract.Call{Address: netip.AddrFrom4([4]byte{10, network, 0, 1})}
			_, err := s.Login(t.Context(), call, session.Login{User: user, Password: "a password"})
			return err
		}
		var others sync.WaitGroup
		defer others.Wait()
		for i := range byte(50) {
			others.Go(func() {
				if err := login(fmt.Sprint("user", i), i); err == nil {
					t.Error("the directory of a domain was asked about a user without one")
				}
			})
		}
		synctest.Wait()
		began := time.Now()
		if err := login(`CORP\ada`, 200); err != nil || time.Since(began) > time.Second {
			t.Errorf("got %v after %v, want a login without a wait", err, time.Since(began))
		}
	})
}
