package nodetest

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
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

// Enroller is the part of the service that EnrollTOTP uses.
type Enroller interface {
	contract.Sessions
	BeginEnrollment(context.Context, contract.Call) (*contract.SecondFactorPrompt, error)
	FinishEnrollment(context.Context, contract.Call, session.SecondFactorProof) ([]string, error)
}

// Enrollment is the result of EnrollTOTP.
type Enrollment struct {
	Call          contract.Call // with the session that enrolled, at the site example.com
	Secret        string
	RecoveryCodes []string
}

// EnrollTOTP logs a user in and enrolls an authenticator app. It uses the previous code, so the current one is unused.
func EnrollTOTP(t T, s Enroller, user, password string) Enrollment {
	t.Helper()
	ctx, call := context.Background(), contract.Call{Audience: session.SiteAudience("example.com")}
	issued, err := s.Login(ctx, call, session.Login{User: user, Password: password})
	if err != nil {
		t.Fatalf("log %s in: %v", user, err)
	}
	call.Key = issued.Key
	prompt, err := s.BeginEnrollment(ctx, call)
	if err != nil {
		t.Fatalf("begin the enrollment of %s: %v", user, err)
	}
	e := Enrollment{Call: call, Secret: prompt.TOTPSecret}
	for range 3 { // a real clock may reach the next period in between
		now, _ := s.Peek(ctx, call)
		proof := session.SecondFactorProof{Token: prompt.Token, Code: TOTPCode(e.Secret, now.At.Add(-TOTPPeriod))}
		if e.RecoveryCodes, err = s.FinishEnrollment(ctx, call, proof); !errors.Is(err, contract.ErrWrongSecondFactor()) {
			break
		}
	}
	if err != nil {
		t.Fatalf("finish the enrollment of %s: %v", user, err)
	}
	return e
}
