package nodetest

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// TOTPPeriod is the time for which an authenticator app shows one code.
const TOTPPeriod = 30 * time.Second

// TOTPCode returns the code that an authenticator app shows for a base32 secret. It follows RFC 6238 independently of
// the library that the service uses.
func TOTPCode(secret string, at time.Time) string {
	key, _ := base32.StdEncoding.DecodeString(secret)
	mac := hmac.New(sha1.New, key)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(at.Unix()/int64(TOTPPeriod/time.Second))))
	sum := mac.Sum(nil)
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[sum[len(sum)-1]&0xf:])&0x7fffffff%1_000_000)
}

// SetupPage is the path that the setup links of a Server open.
const SetupPage = "/.hydrastore/setup"

// Enroller is the part of the service that EnrollTOTP uses.
type Enroller interface {
	contract.Sessions
	contract.Users
	IssueChallenge(context.Context, contract.Call) (contract.Challenge, error)
}

// SetupToken issues a setup link as the operator, and returns its content.
func SetupToken(t T, s contract.Users, user string, steps session.SetupSteps) contract.SetupToken {
	t.Helper()
	link, err := s.IssueSetupLink(context.Background(), contract.Call{Operator: true}, user, steps)
	if err != nil {
		t.Fatalf("issue a setup link for %s: %v", user, err)
	}
	parsed, err := url.Parse(link.URL)
	if err != nil {
		t.Fatalf("parse the setup link: %v", err)
	}
	return contract.SetupToken{User: parsed.Query().Get("user"), Token: parsed.Query().Get("link")}
}

// Enrollment is the result of EnrollTOTP.
type Enrollment struct {
	Call          contract.Call // with the session that enrolled, at the site example.com
	Secret        string
	RecoveryCodes []string
}

// EnrollTOTP logs a user in with a setup link, and enrolls an authenticator app. It uses the previous code, so the
// current one is unused.
func EnrollTOTP(t T, s Enroller, user, password string) Enrollment {
	t.Helper()
	ctx, call := context.Background(), contract.Call{Audience: session.SiteAudience("example.com")}
	link := SetupToken(t, s, user, session.SetupSteps{SecondFactor: true})
	_, err := s.Login(ctx, call,
		session.Login{User: user, Password: password, SecondFactor: session.SecondFactorProof{SetupLink: link.Token}})
	prompt, ok := errors.AsType[*contract.SecondFactorPrompt](err)
	if !ok {
		t.Fatalf("begin the enrollment of %s: got %v, want a prompt", user, err)
	}
	var issued session.IssuedSession
	for range 3 { // a real clock may reach the next period in between
		now, _ := s.IssueChallenge(ctx, call)
		proof := session.SecondFactorProof{
			Token: prompt.Token, Code: TOTPCode(prompt.TOTPSecret, now.IssuedAt.Add(-TOTPPeriod)),
		}
		issued, err = s.Login(ctx, call, session.Login{User: user, SecondFactor: proof})
		if !errors.Is(err, contract.ErrWrongSecondFactor()) {
			break
		}
	}
	if err != nil {
		t.Fatalf("finish the enrollment of %s: %v", user, err)
	}
	call.Key = issued.Key
	return Enrollment{Call: call, Secret: prompt.TOTPSecret, RecoveryCodes: issued.RecoveryCodes}
}
