package servicetest_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// useChallenges adds count challenges to the table of used ones until expiry.
func useChallenges(t *testing.T, s *nodetest.Server, count int, expiry time.Time) {
	t.Helper()
	const clients = 100
	hourMS := s.Now().Truncate(time.Hour).UnixMilli()
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for n := client; n < count; n += clients {
				use := &fsmpb.UseChallenge{
					Hash: binary.BigEndian.AppendUint64(make([]byte, 8), uint64(n)), HourMs: hourMS,
					ExpiryMs: expiry.UnixMilli(),
				}
				command := &fsmpb.Command{Kind: &fsmpb.Command_UseChallenge{UseChallenge: use}}
				if _, _, err := s.Log.Submit(t.Context(), command); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
}

// A client discards a stored password that is reported as wrong, but retries after overloaded.
func TestLogin_ByChallengeIsOverloadedWhileTooManyAreUsed(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase})
	admin := contract.Call{Key: s.AddUser(t, "root", password("root"), session.RoleAdmin)}
	ada := session.NewUser{Name: "ada", Password: password("ada"), MD5Login: true}
	if _, err := s.CreateUser(t.Context(), admin, ada); err != nil {
		t.Fatal(err)
	}
	challenge, err := s.IssueChallenge(t.Context(), contract.Call{})
	if err != nil {
		t.Fatal(err)
	}
	login := session.Login{User: "ada", Digest: &session.PasswordDigest{
		Challenge: challenge.Text, Response: hexMD5(challenge.Text + hexMD5(ada.Password)),
	}}
	useChallenges(t, s, contract.MaxUsedChallenges, s.Now().Add(time.Second))
	if _, err := s.Login(t.Context(), contract.Call{}, login); session.CodeOf(err) != session.CodeOverloaded {
		t.Errorf("got %v, want overloaded", err)
	}
	if err := s.Log.Advance(2 * time.Second); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Login(t.Context(), contract.Call{}, login); err != nil {
		t.Errorf("the retry after their expiry: %v", err)
	}
}

func TestLogin_ByChallengeLeavesRoomForOtherUsers(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase})
	admin := contract.Call{Key: s.AddUser(t, "root", password("root"), session.RoleAdmin)}
	for _, name := range []string{"ada", "mal"} {
		user := session.NewUser{Name: name, Password: password(name), MD5Login: true}
		if _, err := s.CreateUser(t.Context(), admin, user); err != nil {
			t.Fatal(err)
		}
	}
	wantLogin := func(user, password string, want session.Code) {
		t.Helper()
		challenge, err := s.IssueChallenge(t.Context(), contract.Call{})
		if err != nil {
			t.Fatal(err)
		}
		digest := &session.PasswordDigest{Challenge: challenge.Text, Response: hexMD5(challenge.Text + hexMD5(password))}
		_, err = s.Login(t.Context(), contract.Call{}, session.Login{User: user, Digest: digest})
		if session.CodeOf(err) != want {
			t.Fatalf("%s: got %v, want the code %q", user, err, want)
		}
	}
	for range contract.ChallengesPerUser + 1 { // no limit while the table has much room
		wantLogin("mal", password("mal"), "")
	}
	useChallenges(t, s, contract.MaxUsedChallenges/2, s.Now().Add(2*contract.ChallengeLifetime))
	wantLogin("mal", password("mal"), session.CodeOverloaded)

	wantLogin("ada", "a wrong guess", session.CodeUnauthenticated)
	for range contract.ChallengesPerUser {
		wantLogin("ada", password("ada"), "")
	}
	if err := s.Log.Advance(contract.ChallengeLifetime); err != nil {
		t.Fatal(err)
	}
	wantLogin("mal", password("mal"), "")
}

// turnTakingDirectory takes a turn during each check, as a wait for a read index does.
type turnTakingDirectory struct{ adminDirectory }

func (turnTakingDirectory) Authenticate(ctx context.Context, _, _ string) (auth.GrantedPermissions, error) {
	return auth.GrantedPermissions{}, contract.TakeTurn(context.WithValue(ctx, inCheckKey{}, true))
}

type inCheckKey struct{}

// The holder of a slot must not wait behind a flood from its subnet, because other subnets wait for the slot.
func TestLogin_TakesNoTurnWhileItHoldsPasswordSlot(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{turnTakingDirectory{}}})
	ctx := contract.WithTurns(t.Context(), func(ctx context.Context) error {
		if ctx.Value(inCheckKey{}) != nil {
			t.Error("the password check waits for a turn")
		}
		return nil
	})
	if _, err := s.Login(ctx, contract.Call{}, session.Login{User: "ada", Password: password("ada")}); err != nil {
		t.Fatal(err)
	}
}

// serialDirectory checks one password at a time. While checked is not nil, each check first sends its user there.
type serialDirectory struct {
	adminDirectory
	checked chan string
}

func (*serialDirectory) MaxConcurrency() int { return 1 }

func (d *serialDirectory) Authenticate(_ context.Context, user, _ string) (auth.GrantedPermissions, error) {
	if d.checked != nil {
		d.checked <- user
	}
	return auth.GrantedPermissions{}, nil
}

func TestLogin_NetworksThatOneUserMadeKnownShareOneTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const floodNetworks = 10
		directory := &serialDirectory{}
		s := nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{directory}})
		logIn := func(user string, network byte) {
			call := contract.Call{Address: netip.AddrFrom4([4]byte{10, network, 0, 1})}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if _, err := s.Login(ctx, call, session.Login{User: user, Password: password(user)}); err != nil {
				t.Error(err)
			}
		}
		for n := range byte(floodNetworks) {
			logIn("mal", n)
		}
		logIn("ada", floodNetworks)
		time.Sleep(10 * time.Minute) // puts all subnets into the first tier

		directory.checked = make(chan string)
		for n := range byte(floodNetworks) {
			go logIn(fmt.Sprint("guess", n), n)
			synctest.Wait()
		}
		go logIn("ada", floodNetworks)
		synctest.Wait()
		var order []string
		for range floodNetworks + 1 {
			order = append(order, <-directory.checked)
		}
		synctest.Wait()
		if !slices.Contains(order[:3], "ada") {
			t.Errorf("got the order %v, want ada after the running check and one turn of the others", order)
		}
	})
}

// cancelingDirectory ends a request while it checks the password, if the request's context has a cancelKey.
type cancelingDirectory struct {
	adminDirectory
	result error // of such a check
}

type cancelKey struct{}

func (d cancelingDirectory) Authenticate(ctx context.Context, _, _ string) (auth.GrantedPermissions, error) {
	cancel, ok := ctx.Value(cancelKey{}).(context.CancelFunc)
	if !ok {
		return auth.GrantedPermissions{}, nil
	}
	cancel()
	return auth.GrantedPermissions{}, d.result
}

// cancelAllAttempts uses a user's allowance for logins that end during a password check with the given result. It
// returns a function that logs the user in.
func cancelAllAttempts(t *testing.T, result error) (logIn func() error) {
	s := nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{cancelingDirectory{result: result}}})
	login := session.Login{User: "ada", Password: password("ada")}
	for range auth.DefaultLoginThrottle().PerUser {
		ctx, cancel := context.WithCancel(t.Context())
		_, _ = s.Login(context.WithValue(ctx, cancelKey{}, cancel), contract.Call{}, login)
		cancel()
	}
	return func() error {
		_, err := s.Login(t.Context(), contract.Call{}, login)
		return err
	}
}

func TestThrottle_RefundsCorrectPasswordAfterRequestHasEnded(t *testing.T) {
	t.Parallel()
	testutil.Eventually(t, "a login", cancelAllAttempts(t, nil))
}

// Otherwise a client could make the node search the directory without limit, by disconnecting before the bind.
func TestThrottle_CountsCheckThatClientAborts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		logIn := cancelAllAttempts(t, context.Canceled)
		synctest.Wait() // for any refund, which would run in the background
		if err := logIn(); session.CodeOf(err) != session.CodeThrottled {
			t.Errorf("got %v, want throttled", err)
		}
	})
}

// All of a user's attempts commit after their requests have ended.
func TestThrottle_RefundsLateAttemptUnlessClientLeavesAtOnce(t *testing.T) {
	t.Parallel()
	for clientTimeout, want := range map[time.Duration]bool{time.Millisecond: true, time.Second: false, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			s := nodetest.New(t, nodetest.Options{AdminPassword: password("admin")})
			login := session.Login{User: "admin", Password: password("admin")}
			s.Log.SetCommitTime(3 * time.Second)
			for range auth.DefaultLoginThrottle().PerUser {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				time.AfterFunc(clientTimeout, cancel)
				if _, err := s.Login(ctx, contract.Call{}, login); session.CodeOf(err) != session.CodeNoQuorum {
					t.Errorf("got %v, want no_quorum", err)
				}
				cancel()
				time.Sleep(time.Minute) // in the bubble's time: lets the commits finish
			}
			s.Log.SetCommitTime(0)
			_, err := s.Login(t.Context(), contract.Call{}, login)
			if isThrottled := session.CodeOf(err) == session.CodeThrottled; isThrottled != want {
				t.Errorf("with a client timeout of %v, the next login got %v", clientTimeout, err)
			}
		})
	}
}

func TestLogin_ShedStepsDoNotThrottleUser(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase})
	ada := session.NewUser{Name: "ada", Password: password("ada"), MD5Login: true}
	if _, err := s.CreateUser(t.Context(), contract.Call{Operator: true}, ada); err != nil {
		t.Fatal(err)
	}
	logIn := func() error {
		challenge, err := s.IssueChallenge(t.Context(), contract.Call{})
		if err != nil {
			return err
		}
		digest := &session.PasswordDigest{Challenge: challenge.Text, Response: hexMD5(challenge.Text + hexMD5(ada.Password))}
		_, err = s.Login(t.Context(), contract.Call{}, session.Login{User: "ada", Digest: digest})
		return err
	}
	for step, matches := range map[string]func(*fsmpb.Command) bool{
		"challenge": func(c *fsmpb.Command) bool { return c.GetUseChallenge() != nil },
		"session":   func(c *fsmpb.Command) bool { return c.GetCreateSession() != nil },
	} {
		stop := s.Log.ShedCommands(matches)
		for range auth.DefaultLoginThrottle().PerUser + 1 {
			if err := logIn(); session.CodeOf(err) != session.CodeOverloaded {
				t.Fatalf("%s: got %v, want overloaded", step, err)
			}
		}
		stop()
		if err := logIn(); err != nil {
			t.Fatalf("%s: after the overload: %v", step, err)
		}
	}
}
