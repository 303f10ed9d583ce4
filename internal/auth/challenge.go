package auth

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
)

// A challenge has the format that LiveJournal's servers issue, so that their clients can respond to it:
//
//	c0 : start of the hour : seconds since : lifetime in seconds : 20 characters : signature
//
// Times are Unix seconds. The signature is the MD5 of the preceding text, without the last colon, followed by the
// hour's secret. The protocol requires MD5.
const (
	challengeVersion  = "c0"
	challengeRandom   = 20
	challengeAlphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	challengeHour     = 3600 // seconds

	// MaxChallengeBytes is the maximum length of a challenge.
	MaxChallengeBytes = 128
	// ChallengeSecretBytes is the length of the secret that signs login challenges. Each hour has its own secret.
	ChallengeSecretBytes = 32
)

// Challenge is a parsed challenge. It is untrusted until VerifySignature succeeds.
type Challenge struct {
	Text      string
	Hour      time.Time // start of the hour whose secret signed it
	ExpiresAt time.Time // the first moment at which it is expired

	unsigned, signature string
}

// ChallengeSecretHour returns the start of the hour whose secret signs challenges issued at the given time.
func ChallengeSecretHour(at time.Time) time.Time {
	return time.Unix(at.Unix()-at.Unix()%challengeHour, 0).UTC()
}

// NewChallenge issues a challenge at the given time, truncated to seconds. secret is that hour's secret.
func NewChallenge(random io.Reader, secret []byte, at time.Time, lifetime time.Duration) (Challenge, error) {
	word, err := randomAlphanumeric(random, challengeRandom)
	if err != nil {
		return Challenge{}, fmt.Errorf("generate challenge: %w", err)
	}
	hour := ChallengeSecretHour(at)
	bare := fmt.Sprintf(
		"%s:%d:%d:%d:%s",
		challengeVersion,
		hour.Unix(),
		at.Unix()-hour.Unix(),
		int64(lifetime.Seconds()),
		word,
	)
	c, _ := ParseChallenge(bare + ":" + signChallenge(bare, secret))
	return c, nil
}

func signChallenge(unsigned string, secret []byte) string {
	return hexMD5(append([]byte(unsigned), secret...))
}

// ParseChallenge parses a challenge. It returns false if text is malformed.
func ParseChallenge(text string) (Challenge, bool) {
	parts := strings.Split(text, ":")
	if len(text) > MaxChallengeBytes || len(parts) != 6 || parts[0] != challengeVersion {
		return Challenge{}, false
	}
	hour, ok := parseDecimal(parts[1])
	if !ok || hour%challengeHour != 0 {
		return Challenge{}, false
	}
	age, ok := parseDecimal(parts[2])
	if !ok || age >= challengeHour {
		return Challenge{}, false
	}
	lifetime, ok := parseDecimal(parts[3])
	if !ok || lifetime == 0 || lifetime > challengeHour {
		return Challenge{}, false
	}
	random, signature := parts[4], parts[5]
	if len(random) != challengeRandom || strings.Trim(random, challengeAlphabet) != "" || len(signature) != 2*md5.Size {
		return Challenge{}, false
	}
	return Challenge{
		Text: text, Hour: time.Unix(hour, 0).UTC(), ExpiresAt: time.Unix(hour+age+lifetime, 0).UTC(),
		unsigned: text[:strings.LastIndexByte(text, ':')], signature: signature,
	}, true
}

// parseDecimal parses an unsigned decimal number without leading zeros.
func parseDecimal(text string) (int64, bool) {
	const limit = 11
	leadingZero := len(text) > 1 && text[0] == '0'
	if text == "" || len(text) > limit || strings.Trim(text, "0123456789") != "" || leadingZero {
		return 0, false
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

// VerifySignature reports whether the challenge was signed with secret.
func (c Challenge) VerifySignature(secret []byte) bool {
	return subtle.ConstantTimeCompare([]byte(signChallenge(c.unsigned, secret)), []byte(c.signature)) == 1
}

// PasswordMD5 returns the verifier stored for MD5-based logins. The password is normalized as in Hasher.Hash.
func PasswordMD5(password string) []byte {
	password, _ = passwordpolicy.Prepare(password)
	sum := md5.Sum([]byte(password))
	return sum[:]
}

// MatchesPasswordMD5 reports whether given is the stored MD5 in hexadecimal, in either case.
func MatchesPasswordMD5(storedMD5 []byte, given string) bool {
	return subtle.ConstantTimeCompare([]byte(hex.EncodeToString(storedMD5)), []byte(strings.ToLower(given))) == 1
}

// VerifyChallengeResponse reports whether given is the correct response to challenge: the MD5 of the challenge followed
// by the stored MD5, both in lowercase hexadecimal.
func VerifyChallengeResponse(storedMD5 []byte, challenge, given string) bool {
	want := hexMD5([]byte(challenge + hex.EncodeToString(storedMD5)))
	return subtle.ConstantTimeCompare([]byte(want), []byte(given)) == 1
}

func hexMD5(b []byte) string {
	sum := md5.Sum(b)
	return hex.EncodeToString(sum[:])
}

// randomAlphanumeric returns n uniformly random letters and digits.
func randomAlphanumeric(random io.Reader, n int) (string, error) {
	if random == nil {
		random = rand.Reader
	}
	const fair = 256 - 256%len(challengeAlphabet)
	word := make([]byte, 0, n)
	buffer := make([]byte, n)
	for len(word) < n {
		if _, err := io.ReadFull(random, buffer); err != nil {
			return "", err
		}
		for _, b := range buffer {
			if int(b) < fair && len(word) < n {
				word = append(word, challengeAlphabet[int(b)%len(challengeAlphabet)])
			}
		}
	}
	return string(word), nil
}
