package livejournal_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// Service errors are mapped to LiveJournal errors, in both forms and for every mode.
func TestErrors_FromService(t *testing.T) {
	t.Parallel()
	service := nodetest.New(t, nodetest.Options{})
	s := &fixture{t: t}
	s.serve(service)
	for _, v := range []struct {
		err  error
		code int
		text string
	}{
		{contract.ErrWrongCredentials(), 101, "Invalid password"},
		{session.ErrUnauthenticated(), 101, "Invalid password"},
		{contract.ErrChallengeExpired(), 105, "Challenge expired"},
		{session.Invalid("x", "is wrong"), 203, "Client error: Invalid argument(s): is wrong"},
		{contract.ErrLoginPolicyForbidden(), 203, "Client error: Invalid argument(s): the user may not log in under this " +
			"policy"},
		{&session.Error{Code: session.CodeThrottled, Message: "x"}, 402,
			"Client error: Your IP address is temporarily banned for exceeding the login failure rate."},
		{contract.ErrUserChanged(), 503, "Server error: Error obtaining necessary database lock: try again"},
		{&session.Error{Code: session.CodeNoQuorum, Message: "x"}, 502, "Server error: Database temporarily unavailable"},
		{&session.Error{Code: session.CodeOutcomeUnknown, Message: "x"}, 501,
			"Server error: Database error: the outcome is unknown"},
		{errors.New("a secret cause"), 500, "Server error: Internal server error"},
	} {
		service.SetHook(func(context.Context, string, contract.Call) error { return v.err })
		for _, mode := range []string{"getchallenge", "login", "sessiongenerate", "sessionexpire", "checksession"} {
			s.wantFail(v.text, "mode="+mode+"&user=test&password="+password+"&expireall=1")
			s.wantFault(v.code, v.text, call(mode, "username", "test", "password", password, "expireall", "1"))
		}
	}
}

func TestSessionExpire_SucceedsIfRenewalIsShed(t *testing.T) {
	t.Parallel()
	service := nodetest.New(t, nodetest.Options{})
	s := &fixture{t: t}
	s.serve(service)
	idle := session.PolicyChange{IdleTimeout: new(time.Hour)}
	_, err := service.PutPolicy(t.Context(), contract.Call{Operator: true}, livejournal.DefaultConfig().Short, idle)
	if err != nil {
		t.Fatal(err)
	}
	service.AddUser(t, "test", password)
	cookie := withCookie(s.generate())
	service.Log.Stall(50 * time.Minute)
	service.Log.ShedCommands(func(c *fsmpb.Command) bool { return c.GetTouchSession() != nil })
	if got := s.flat(byCookie, cookie...); got["success"] != "FAIL" {
		t.Fatalf("got %v, want the rejection of the renewal", got)
	}
	s.wantOK("mode=sessionexpire&user=test&auth_method=cookie&expireall=1", cookie...)
	s.wantFail("Invalid password", byCookie, cookie...)
}

func TestConfig(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*livejournal.Config){
		"no name":    func(c *livejournal.Config) { c.MaxUserName = 0 },
		"long names": func(c *livejournal.Config) { c.MaxUserName = session.MaxUserNameBytes + 1 },
		"no policy":  func(c *livejournal.Config) { c.Short = "" },
		"bad policy": func(c *livejournal.Config) { c.Long = "No Name" },
	} {
		c := livejournal.DefaultConfig()
		change(&c)
		if err := c.Validate(); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if err := livejournal.DefaultConfig().Validate(); err != nil {
		t.Errorf("the default: %v", err)
	}
	if p := livejournal.New(livejournal.DefaultConfig(), nodetest.New(t, nodetest.Options{})); p.Validate() != nil {
		t.Errorf("got %v", p.Validate())
	}
}
