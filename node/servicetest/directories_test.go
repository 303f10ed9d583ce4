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

// recheckedDomain accepts every password, and calls recheck for each recheck.
type recheckedDomain struct {
	adminDirectory
	domain   string
	interval time.Duration // 0 = the search account has been removed since the logins
	recheck  func(context.Context) error
}

func (d recheckedDomain) Name() string                   { return "directory" + d.domain }
func (d recheckedDomain) Domain() string                 { return d.domain }
func (d recheckedDomain) RecheckInterval() time.Duration { return d.interval }

func (recheckedDomain) Authenticate(context.Context, string, string) (auth.GrantedPermissions, error) {
	return auth.GrantedPermissions{RecheckIn: recheckInterval}, nil
}

func (d recheckedDomain) Recheck(ctx context.Context, _ string) (auth.GrantedPermissions, error) {
	return auth.GrantedPermissions{}, d.recheck(ctx)
}

func TestRecheck_IsIndependentOfOtherDirectory(t *testing.T) {
	t.Parallel()
	const others = 150 // more than a page of due sessions
	refuse := func(context.Context) error { return auth.ErrRejected }
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return auth.ErrTimedOut
	}
	for name, interval := range map[string]time.Duration{"hung": recheckInterval, "without a search account": 0} {
		synctest.Test(t, func(t *testing.T) {
			s := nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{
				recheckedDomain{domain: "corp", interval: interval, recheck: hang},
				recheckedDomain{interval: recheckInterval, recheck: refuse},
			}})
			f := newFactorFixture(t, s)
			logIn := func(user string) contract.Call {
				return f.callOf(s.Login(t.Context(), f.from, session.Login{User: user, Password: "a password"}))
			}
			for i := range others {
				logIn(fmt.Sprint(`corp\user`, i))
			}
			disabled := logIn("ada")
			f.want("advance", s.Log.Advance(recheckInterval), nil)
			go s.RunRechecks(t.Context())
			synctest.Wait()
			if got := s.SessionCount(); got != others || s.HasSession(disabled.Key) {
				t.Errorf("beside a directory that is %s: %d sessions are left, want only its %d", name, got, others)
			}
		})
	}
}
