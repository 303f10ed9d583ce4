package rest

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// TestEncoder_MatchesModels compares the hand-written encoder with encoding/json on the models, for random sessions.
func TestEncoder_MatchesModels(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	key, err := session.NewKey(bytes.NewReader(make([]byte, 100)))
	if err != nil {
		t.Fatal(err)
	}
	for range 500 {
		s := randomSession(random)
		attributes := session.Attributes{}
		for range random.IntN(4) {
			attributes[randomText(random)] = json.RawMessage([]string{"1", `"x"`, `{"a":[null]}`}[random.IntN(3)])
		}
		var sealed session.Attributes
		if random.IntN(2) == 0 {
			sealed = session.Attributes{randomText(random): json.RawMessage(`"s"`)}
		}
		checked := session.CheckResult{
			Session: s, Roles: contract.Roles(), Rotate: random.IntN(2) == 0, Attributes: attributes, Sealed: sealed,
		}
		checked.Email, checked.GroupsExpired = randomText(random), random.IntN(2) == 0
		if random.IntN(2) == 0 {
			checked.Groups = []string{randomText(random), "ops"}
		}
		wantSameJSON(t, seed, appendCheckResult(nil, &checked), apiv1.FromCheckResult(checked))
		issued := session.IssuedSession{
			Key: key, Session: s, Attributes: attributes, Sealed: sealed, Registration: randomText(random),
			CookieLifetime: time.Duration(random.IntN(3)) * time.Minute,
		}
		wantSameJSON(t, seed, appendIssuedSession(nil, &issued), apiv1.FromIssuedSession(issued))
		list := session.SessionList{Items: []session.Session{s, s}[:random.IntN(3)], NextCursor: randomText(random)}
		list.Node = randomText(random)
		wantSameJSON(t, seed, appendSessionList(nil, &list), apiv1.FromSessionList(list))
	}
}

func wantSameJSON(t *testing.T, seed uint64, byHand []byte, model any) {
	t.Helper()
	byModel, err := json.Marshal(model)
	if err != nil {
		t.Fatal(err)
	}
	var got, want any
	if err := json.Unmarshal(byHand, &got); err != nil {
		t.Fatalf("seed %d: %v: %s", seed, err, byHand)
	}
	if err := json.Unmarshal(byModel, &want); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("seed %d: got\n%s\nwant\n%s", seed, byHand, byModel)
	}
}

func randomSession(random *rand.Rand) session.Session {
	s := session.Session{
		Number:    random.Uint64() >> 12,
		User:      randomText(random),
		Policy:    "p",
		CreatedAt: time.UnixMilli(random.Int64N(1 << 42)).In(time.FixedZone("x", 3600)),
		LastUsedAt: time.UnixMilli(
			random.Int64N(1 << 42),
		),
		IdleTimeout: time.Duration(random.Int64N(1<<40)) * time.Millisecond,
		UserAgent:   randomText(random),
		Permanent:   random.IntN(2) == 0,
		Prompt:      random.IntN(2) == 0,
		AuthTime: time.UnixMilli(
			random.Int64N(1 << 42),
		),
		Methods: []session.Method{session.MethodPassword, session.MethodService}[:random.IntN(3)],
	}
	if random.IntN(2) == 0 {
		s.Application, s.Label, s.Parent = randomText(random), randomText(random), session.ID{1}
		s.Audience = session.Audience(randomText(random))
		s.Anonymous, s.DeviceBound = random.IntN(2) == 0, random.IntN(2) == 0
	}
	if random.IntN(2) == 0 {
		s.ExpiresAt = time.UnixMilli(random.Int64N(1 << 42))
	}
	switch random.IntN(3) {
	case 0:
		s.ClientAddress = netip.AddrFrom4([4]byte{10, 0, 0, byte(random.IntN(256))})
	case 1:
		s.ClientAddress = netip.MustParseAddr("2001:db8::1")
	}
	return s
}

// randomText includes quotes, control characters, multi-byte characters and invalid UTF-8.
func randomText(random *rand.Rand) string {
	alphabet := []string{"a", "Z", `"`, `\`, "\n", "\x00", "\x1f", "\x7f", "ä", "\u2028", "🙂", "<", "&", "\xff", "\xc3"}
	var text string
	for range random.IntN(8) {
		text += alphabet[random.IntN(len(alphabet))]
	}
	return text
}
