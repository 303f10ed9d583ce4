package secondfactor_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"slices"
	"testing"

	"github.com/go-webauthn/webauthn/protocol/webauthncbor"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/secondfactor"
)

const host = "login.example.com"

// authenticator is a browser with a software authenticator (WebAuthn Level 3, sections 5.8.1 and 6.1).
type authenticator struct {
	key          ed25519.PrivateKey
	origin, rpID string
	challenge    []byte
	counter      uint32
	flags        byte
	attestation  map[string]any // a statement in the format "packed"; nil = none
	keyLength    int            // of the public key that it registers
	unsorted     bool           // the fields of its attestation object are not in canonical order
}

func newKey(seed byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
}

// respond returns the JSON form of a new credential if register is set, and otherwise of an assertion.
func (a authenticator) respond(register bool) string {
	const attestedCredential, credentialID = 0x40, "a credential"
	encode := base64.RawURLEncoding.EncodeToString
	kind, rpIDHash := "webauthn.get", sha256.Sum256([]byte(a.rpID))
	if register {
		kind, a.flags = "webauthn.create", a.flags|attestedCredential
	}
	client, _ := json.Marshal(map[string]string{"type": kind, "challenge": encode(a.challenge), "origin": a.origin})
	data := binary.BigEndian.AppendUint32(append(rpIDHash[:], a.flags), a.counter)
	response := map[string]string{"clientDataJSON": encode(client)}
	if register {
		publicKey := []byte(a.key.Public().(ed25519.PublicKey))[:a.keyLength]
		coseKey, _ := webauthncbor.Marshal(map[int]any{1: 1, 3: -8, -1: 6, -2: publicKey})
		data = slices.Concat(data, make([]byte, 16), []byte{0, byte(len(credentialID))}, []byte(credentialID), coseKey)
		format, statement := "none", map[string]any{}
		if a.attestation != nil {
			format, statement = "packed", a.attestation
		}
		object, _ := webauthncbor.Marshal(map[string]any{"fmt": format, "attStmt": statement, "authData": data})
		if a.unsorted {
			object = unsortedMap("authData", data, "fmt", format, "attStmt", statement)
		}
		response["attestationObject"] = encode(object)
	} else {
		clientHash := sha256.Sum256(client)
		response["authenticatorData"] = encode(data)
		response["signature"] = encode(ed25519.Sign(a.key, slices.Concat(data, clientHash[:])))
	}
	id := encode([]byte(credentialID))
	text, _ := json.Marshal(map[string]any{"id": id, "rawId": id, "type": "public-key", "response": response})
	return string(text)
}

// unsortedMap encodes a short CBOR map in the given order (RFC 8949, section 3.1).
func unsortedMap(keysAndValues ...any) []byte {
	const majorTypeMap = 0xa0
	encoded := []byte{majorTypeMap | byte(len(keysAndValues)/2)}
	for _, item := range keysAndValues {
		part, _ := webauthncbor.Marshal(item)
		encoded = append(encoded, part...)
	}
	return encoded
}

func newCeremony() (secondfactor.Ceremony, authenticator) {
	const userPresent = 1
	c := secondfactor.Ceremony{
		Host: host, User: "ada", Challenge: bytes.Repeat([]byte{7}, secondfactor.ChallengeBytes),
		Factors: &fsmpb.SecondFactors{Handle: make([]byte, secondfactor.HandleBytes)},
	}
	return c, authenticator{
		key: newKey(1), keyLength: ed25519.PublicKeySize, origin: "https://" + host + ":8443", rpID: host,
		challenge: c.Challenge, counter: 1, flags: userPresent,
	}
}

// As a user's only second factor, such a passkey would prevent all further logins.
func TestCeremony_RejectsUnusableKey(t *testing.T) {
	t.Parallel()
	c, a := newCeremony()
	a.keyLength--
	if c.Register(a.respond(true)) != nil || len(c.Factors.Passkeys) != 0 {
		t.Error("a truncated key was registered")
	}
}

func TestCeremony_AcceptsUnsortedFields(t *testing.T) {
	t.Parallel()
	c, a := newCeremony()
	a.unsorted = true
	if c.Register(a.respond(true)) == nil {
		t.Error("the registration failed")
	}
}

func TestCeremony_ExcludesEnrolledPasskey(t *testing.T) {
	t.Parallel()
	c, a := newCeremony()
	id := base64.RawURLEncoding.EncodeToString(c.Register(a.respond(true)).GetId())
	var options struct{ ExcludeCredentials []struct{ ID string } }
	if err := json.Unmarshal([]byte(c.CreationOptions()), &options); err != nil {
		t.Fatal(err)
	}
	if got := options.ExcludeCredentials; len(got) != 1 || got[0].ID != id {
		t.Errorf("got the excluded credentials %v, want %s", got, id)
	}
}

func TestCeremony_DoesNotVerifyAttestation(t *testing.T) {
	t.Parallel()
	c, a := newCeremony()
	a.attestation = map[string]any{"alg": -8, "sig": make([]byte, ed25519.SignatureSize)}
	if c.Register(a.respond(true)) == nil {
		t.Error("the registration failed, so the statement was verified")
	}
}

func TestCeremony_RejectsExpensiveResponses(t *testing.T) {
	t.Parallel()
	with := func(number, response string) string { return `{"unknown":` + number + "," + response[1:] }
	c, a := newCeremony()
	if c.Register(with("1e100", a.respond(true))) != nil || c.Register(with("1", a.respond(true))) == nil {
		t.Fatal("an extreme number was registered, or an ordinary one was not")
	}
	a.counter++
	if c.Authenticate(with("1e100", a.respond(false))) || !c.Authenticate(with("1", a.respond(false))) {
		t.Error("an extreme number was accepted, or an ordinary one was not")
	}
}

func TestCeremony_RejectsForeignResponses(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*authenticator){
		"another origin":        func(a *authenticator) { a.origin = "https://evil.example" },
		"a subdomain":           func(a *authenticator) { a.origin = "https://www." + host },
		"plain HTTP":            func(a *authenticator) { a.origin = "http://" + host },
		"another relying party": func(a *authenticator) { a.rpID = "example.com" },
		"another challenge":     func(a *authenticator) { a.challenge = make([]byte, secondfactor.ChallengeBytes) },
		"no user presence":      func(a *authenticator) { a.flags = 0 },
	} {
		c, genuine := newCeremony()
		foreign := genuine
		foreign.counter++
		change(&foreign)
		if c.Register(foreign.respond(true)) != nil || c.Register(genuine.respond(true)) == nil {
			t.Fatalf("%s: was registered, or the genuine response was not", name)
		}
		genuine.counter++
		if c.Authenticate(foreign.respond(false)) || !c.Authenticate(genuine.respond(false)) {
			t.Errorf("%s: was accepted, or the genuine response was not", name)
		}
	}
}

func TestCeremony_AcceptsOnlyTheEnrolledPasskey(t *testing.T) {
	t.Parallel()
	c, a := newCeremony()
	if c.Authenticate(a.respond(false)) || c.RequestOptions() != "" || c.Register("{}") != nil {
		t.Error("got a response accepted, or options, without a passkey")
	}
	if c.Register(a.respond(true)) == nil || c.Register(a.respond(true)) != nil {
		t.Fatal("the passkey was not registered exactly once")
	}
	a.counter++
	forged := a
	forged.key = newKey(2)
	if c.Authenticate(forged.respond(false)) || c.Authenticate("null") {
		t.Error("a response without the passkey's signature was accepted")
	}
	other, atOther := c, a
	other.Host, atOther.rpID, atOther.origin = "other.example", "other.example", "https://other.example"
	if other.RequestOptions() != "" || other.Authenticate(atOther.respond(false)) {
		t.Error("the passkey works at another host")
	}
	if !c.Authenticate(a.respond(false)) || c.Authenticate(a.respond(false)) {
		t.Error("one value of the signature counter was not accepted exactly once")
	}
}
