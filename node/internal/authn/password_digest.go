package authn

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// verifyDigest is verifyPassword for a digest login. It validates a challenge before it writes anything, and consumes
// the challenge before it compares the response.
func (pw *Passwords) verifyDigest(ctx context.Context, c PasswordCheck) (PasswordResult, error) {
	byChallenge := c.Digest.MD5 == ""
	var challenge auth.Challenge
	if byChallenge {
		var err error
		if challenge, err = pw.challenges.validate(ctx, c.Digest.Challenge); err != nil {
			pw.reportRejectedChallenge(c, err)
			return PasswordResult{}, err
		}
		if err := pw.challengeQuota.check(c.User); err != nil {
			return PasswordResult{}, err
		}
	}
	attempt, err := pw.throttle.takeAttempt(ctx, c)
	if err != nil {
		return PasswordResult{}, err
	}
	if byChallenge {
		if err := pw.challenges.use(ctx, challenge, attempt); err != nil {
			pw.reportRejectedChallenge(c, err)
			return PasswordResult{}, err
		}
	}
	user, _ := Account(pw.fsm, c.User)
	correct, err := pw.matchesVerifier(user, c.Digest)
	switch {
	case err != nil:
		pw.throttle.Refund(ctx, attempt) // the digest was not compared
		return PasswordResult{}, err
	case !correct || user.Disabled:
		pw.reportFailure(c, digestFailureReason(user, correct))
		return PasswordResult{}, contract.ErrWrongCredentials()
	}
	if byChallenge {
		pw.challengeQuota.count(c.User)
	}
	return PasswordResult{Result: auth.Result{Checked: true}, Account: user, Attempt: attempt}, nil
}

// matchesVerifier reports whether a login digest matches the user's stored password MD5. It takes the same time for a
// user without one.
func (pw *Passwords) matchesVerifier(user fsm.UserRecord, d *session.PasswordDigest) (bool, error) {
	known := len(user.Verifier) > 0
	stored := make([]byte, 16)
	if known {
		var err error
		if stored, err = pw.sealing.OpenPasswordMD5(user.Name, user.Verifier); err != nil {
			return false, err
		}
	} else if key, err := pw.sealing.ActiveKey(); err == nil {
		decoy := append(fsm.SealedValueHeader(key.ID),
			make([]byte, fsm.MaxVerifierBytes-len(fsm.SealedValueHeader(key.ID)))...)
		_, _ = pw.sealing.OpenPasswordMD5(user.Name, decoy)
	}
	if d.MD5 != "" {
		return auth.MatchesPasswordMD5(stored, d.MD5) && known, nil
	}
	return auth.VerifyChallengeResponse(stored, d.Challenge, d.Response) && known, nil
}

// reportRejectedChallenge records a rejected challenge in the audit log.
func (pw *Passwords) reportRejectedChallenge(c PasswordCheck, err error) {
	if session.CodeOf(err) == session.CodeUnauthenticated {
		pw.reportFailure(c, fsmpb.LoginFailed_REASON_CHALLENGE)
	}
}

func digestFailureReason(user fsm.UserRecord, correct bool) fsmpb.LoginFailed_Reason {
	switch {
	case correct:
		return fsmpb.LoginFailed_REASON_DISABLED
	case user.Name == "":
		return fsmpb.LoginFailed_REASON_UNKNOWN_USER
	case len(user.Verifier) == 0:
		return fsmpb.LoginFailed_REASON_NO_VERIFIER
	}
	return fsmpb.LoginFailed_REASON_PASSWORD
}
