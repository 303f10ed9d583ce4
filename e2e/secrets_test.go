package e2e_test

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

// Uses keys and passwords in every valid and invalid way on nodes with full logging, then searches for them in data
// directories, logs, audit logs, output, metrics, error messages and command lines.
func TestSecrets_NeverLeak(t *testing.T) {
	t.Parallel()
	gossip := randomBytes(t, 32)
	c := startCluster(t, 3, func(i int, settings fields) {
		withAudit(i, settings)
		delete(settings, "encryption") // these secrets must be absent from the plaintext, too
		settings["log"] = fields{"requests": true, "level": "debug"}
		settings["gossip"].(fields)["keys"] = []string{base64.StdEncoding.EncodeToString(gossip)}
		settings["encryption"] = fields{"passphrase": passphrase}
		settings["tokenizer"] = fields{"timeout": 20} // creates QueryCommander's policy
		settings["protocols"] = fields{"faircom": true, "netx": true, "netx_path": "/x7/v1.2/json"}
	})
	s := &secretScanner{
		t: t,
		c: c,
		secrets: map[string][]byte{
			"gossip key":       gossip,
			"admin's password": []byte(adminPassword),
			"passphrase":       []byte(passphrase),
		},
	}
	s.traffic()
	for _, node := range c.nodes {
		s.scan("the command line of "+node.name, commandLine(t, node.cmd.Process.Pid))
	}
	for i, node := range c.nodes {
		s.scanOutput("the metrics of "+node.name,
			c.must(i, http.StatusOK, request{method: http.MethodGet, path: "/metrics"}).text)
	}
	for _, node := range c.nodes { // a graceful shutdown also writes
		node.terminate()
		s.scanOutput("the output of "+node.name, []byte(node.log()))
		s.scanOutput("the audit log of "+node.name, node.auditText())
		s.scanDir(node.dir)
	}
	t.Logf(
		"%d secrets in %d forms each, %d error texts, %d bytes searched",
		len(s.secrets),
		len(encodings(nil)),
		s.problems,
		s.searched,
	)
	if !s.foundUser || !s.foundRoute || !s.foundFailure || !s.foundHash {
		t.Errorf(
			"the search misses its controls: a user in the data directories %v, a request in the output %v, a failed login in "+
				"the audit log %v, a password hash in the log %v",
			s.foundUser,
			s.foundRoute,
			s.foundFailure,
			s.foundHash,
		)
	}
}

// secretScanner records real secrets and searches for them.
type secretScanner struct {
	t        *testing.T
	c        *cluster
	secrets  map[string][]byte // by description
	problems int
	searched int

	foundUser, foundRoute, foundFailure, foundHash bool
}

const passphrase = "passphrase-of-this-search-5501"

const markedUser = "findable-user-name"

// traffic sends every valid and invalid request that could leak a secret.
func (s *secretScanner) traffic() {
	admin := s.issue("admin's key", logIn(adminName, adminPassword))
	s.secret("service's password", servicePassword)
	s.send(http.StatusCreated, newUser(admin, "app", servicePassword, "service"))
	service := s.issue("service's key", logIn("app", servicePassword))
	s.send(http.StatusOK, allowService(admin, "tokenizer"))
	s.secret("user's password", userPassword)
	s.send(http.StatusCreated, newUser(admin, markedUser, userPassword, "user"))
	user := s.issue("user's key", logIn(markedUser, userPassword))
	trusted := s.issue("trusted login key", trustedLogin(service, markedUser, fields{"attributes": fields{"a": 1}}))
	s.send(http.StatusOK, patch(service, trusted, "", fields{"b": []int{2}}))
	s.send(http.StatusOK, touch(trusted))
	s.sealed(service, trusted)
	s.credentials(service)
	s.idempotent(service)
	s.rotated(service)
	s.formats(admin, service)
	s.protocols(admin)
	ended := s.issue("ended key", trustedLogin(service, markedUser, nil))
	s.send(http.StatusNoContent, logOut(ended))
	s.send(http.StatusUnauthorized, check(ended))
	s.changePassword(admin, user)
	s.wrongKeys(service)
	s.misplacedKeys(admin, trusted)
	s.wrongPasswords(admin)
	const typed = "typed-where-the-name-belongs-5519" // a common mistake, and names are case-folded
	s.secret("password instead of the name", typed)
	s.send(http.StatusUnauthorized, logIn(typed, "whatever-it-may-be"))
}

// sealed stores and reads sealed values, and sends requests that are rejected.
func (s *secretScanner) sealed(service, key string) {
	const first, second = "sealed-at-login-20394", "sealed-by-a-patch-88213"
	s.secret("value sealed at login", first)
	s.secret("value sealed by a patch", second)
	s.issue(
		"key of a session with a sealed value",
		trustedLogin(service, markedUser, fields{"sealed_attributes": fields{"token": first}}),
	)
	r := patch(service, key, "", fields{"token": second})
	r.path = "/v1/session/sealed_attributes"
	if a := s.send(http.StatusOK, r); !strings.Contains(string(a.text), second) {
		s.t.Errorf("the service does not receive what it has sealed: %s", a.text)
	}
	r.body = fields{"hydrastore.token": second}
	s.send(http.StatusBadRequest, r)
}

// credentials covers the implicitly sealed attribute: at login, with an Idempotency-Key, carried over, in a patch, and
// in rejected requests.
func (s *secretScanner) credentials(service string) {
	const first, second = "credentials-at-login-60518", "credentials-by-a-patch-77031"
	s.secret("credentials at login", first)
	s.secret("credentials by a patch", second)
	r := logIn(adminName, adminPassword)
	r.body = fields{
		"user":       adminName,
		"password":   adminPassword,
		"policy":     "tokenizer",
		"attributes": fields{"credentials": fields{"password": first}},
	}
	r.headers = map[string]string{"Idempotency-Key": "one-token"}
	s.issue("key of a session with credentials", r)
	r.key = s.issue("key of the same session", r)
	r.headers = nil
	key := s.issue("key of the session after it", r)
	p := patch(service, key, "", fields{"credentials": []string{second}})
	if a := s.send(http.StatusOK, p); !strings.Contains(string(a.text), `"sealed_attributes":{"credentials":["`+second) {
		s.t.Errorf("the service does not receive the credentials: %s", a.text)
	}
	s.send(http.StatusPreconditionFailed, patch(service, key, `"1"`, fields{"credentials": second}))
}

// idempotent issues two keys for one session.
func (s *secretScanner) idempotent(service string) {
	r := trustedLogin(service, markedUser, nil)
	r.headers = map[string]string{"Idempotency-Key": "one-intent"}
	s.issue("first key of a repeated create", r)
	s.issue("second key of a repeated create", r)
}

// rotated replaces a session's key by rotation and by re-authentication, and then uses a superseded key too late.
func (s *secretScanner) rotated(service string) {
	key := s.issue("key before its rotation", trustedLogin(service, markedUser, nil))
	next := s.renew("key after its rotation", request{method: http.MethodPost, path: "/v1/session/rotate", key: key})
	last := s.renew(
		"key by a password",
		request{
			method: http.MethodPost,
			path:   "/v1/session/reauthenticate",
			key:    next,
			body:   fields{"password": userPassword},
		},
	)
	s.send(
		http.StatusUnauthorized,
		request{
			method: http.MethodPost,
			path:   "/v1/session/reauthenticate",
			key:    last,
			body:   fields{"password": "Not-the-right-one-at-all"},
		},
	)
	s.send(http.StatusUnauthorized, check(next)) // reuse of a superseded key revokes the session
}

// formats uses and misuses keys in other systems' formats.
func (s *secretScanner) formats(admin, service string) {
	for _, format := range session.KeyFormats() {
		s.send(
			http.StatusOK,
			request{
				method: http.MethodPut,
				path:   "/v1/policies/in-" + string(format),
				key:    admin,
				body:   fields{"key_format": format},
			},
		)
		s.send(http.StatusOK, allowService(admin, "in-"+string(format)))
		key := s.issue("key of format "+string(format),
			trustedLogin(service, markedUser, fields{"policy": "in-" + string(format)}))
		s.send(http.StatusOK, check(key))
		s.renew(
			"rotated key of format "+string(format),
			request{method: http.MethodPost, path: "/v1/session/rotate", key: key},
		)
		s.wrongKey(service, key[:len(key)-1])
		s.misplacedKeys(admin, key)
	}
}

// protocols uses and misuses keys and passwords over the compatibility protocols. Their errors are not HTTP errors and
// their responses echo tokens, so only stored data and logs are searched.
func (s *secretScanner) protocols(admin string) {
	s.secret("protocol user's password", protocolPassword)
	s.send(http.StatusCreated, newProtocolUser(admin, protocolPassword))
	made := decodeAs[fairComResponse](
		s.t,
		s.send(
			http.StatusOK,
			fairCom("createSession", "", fields{"username": protocolUser, "password": protocolPassword}),
		).text,
	)
	token, key := made.AuthToken, decodeAs[netXResponse](s.t, s.send(http.StatusOK, netX("authenticate", protocolUser,
		protocolPassword)).text).Result.(string)
	s.key("FairCom's token", token)
	s.key("NetX's key", key)
	for _, r := range []request{
		fairCom("pingSession", token, nil), fairCom("describeSessions", token, fields{"authTokens": []string{token, key}}),
		fairCom("listSessions", token, nil),
		fairCom("alterSession", token, fields{"defaultApi": "db"}), fairCom(token, token, fields{token: token}),
		fairCom("createSession", token, fields{"username": protocolPassword, "password": token}),
		netX("setUserPreference", key, fields{"label": "TickleTime", "value": key}), netX("validateSession", key),
		netX("getSessionState", key),
		netX(key, key), netX("validateSession", key, key), netX("authenticate", protocolPassword, key),
		fairCom("deleteSession", token, nil), netX("closeSession", key), fairCom("pingSession", token, nil),
		netX("validateSession", key),
	} {
		s.send(http.StatusOK, r)
	}
}

// renew records the new key of an existing session.
func (s *secretScanner) renew(what string, r request) string {
	key := s.send(http.StatusOK, r).body.Key
	s.key(what, key)
	return key
}

func (s *secretScanner) changePassword(admin, user string) {
	const next = "Walnut-3-amber-tunnel"
	s.secret("new password", next)
	r := request{method: http.MethodPatch, path: "/v1/users/" + markedUser, key: admin, body: fields{"password": next}}
	s.send(http.StatusOK, r)
	s.send(http.StatusUnauthorized, check(user))
	s.send(http.StatusUnauthorized, logIn(markedUser, userPassword))
	s.issue("key by the new password", logIn(markedUser, next))
}

// wrongKeys presents invalid keys: well-formed, corrupt, and of another kind.
func (s *secretScanner) wrongKeys(service string) {
	unknown, err := session.NewKey(rand.Reader)
	if err != nil {
		s.t.Fatal(err)
	}
	s.key("unknown key", unknown.Reveal())
	corrupt := strings.ToUpper(unknown.Reveal())
	s.secret("corrupt key", corrupt)
	const foreign = "ghp_someOtherServicesTokenThatCameHere"
	s.secret("foreign token", foreign)
	for _, key := range []string{unknown.Reveal(), corrupt, foreign} {
		s.wrongKey(service, key)
	}
}

func (s *secretScanner) wrongKey(service, key string) {
	s.send(http.StatusUnauthorized, check(key))
	s.send(http.StatusNoContent, logOut(key))
	r := peek(service)
	r.subject = key
	s.send(http.StatusUnauthorized, r)
	s.send(http.StatusUnauthorized, trustedLogin(key, markedUser, nil))
	s.send(http.StatusUnauthorized, clusterStatus(key))
}

// misplacedKeys sends keys in the wrong fields, as users do by mistake.
func (s *secretScanner) misplacedKeys(admin, key string) {
	get := func(path string) request { return request{method: http.MethodGet, path: path, key: admin} }
	s.send(http.StatusBadRequest, get("/v1/session?key="+key))
	s.send(http.StatusBadRequest, get("/v1/sessions?cursor="+key))
	s.send(http.StatusBadRequest, get("/v1/session?min_index="+key))
	s.send(0, get("/v1/sessions/"+key))
	s.send(http.StatusOK, get("/v1/users/"+key+"/sessions")) // an unknown user has no sessions
	s.send(0, get("/v1/policies/"+key))
	s.send(http.StatusNotFound, get("/v1/"+key))
	s.send(http.StatusBadRequest, trustedLogin(admin, markedUser, fields{"policy": key}))
	r := patch(admin, key, `"`+key+`"`, fields{"a": 2})
	s.send(0, r)
	s.send(
		http.StatusBadRequest,
		request{method: http.MethodPost, path: "/v1/sessions", body: fields{"user": "x", "key": key}},
	)
	s.send(
		http.StatusUnauthorized,
		request{method: http.MethodGet, path: "/v1/session", headers: map[string]string{"Authorization": "Basic " + key}},
	)
}

// wrongPasswords sends passwords that fail validation, parsing or comparison.
func (s *secretScanner) wrongPasswords(admin string) {
	for what, password := range map[string]string{
		"wrong password": "Not-the-right-one-7731", "short password": "sh0rt!7",
		"long password": strings.Repeat("very-long-9-", 90),
	} {
		s.secret(what, password)
		s.send(0, logIn(markedUser, password))
		s.send(0, logIn("unknown-user", password))
		s.send(0, newUser(admin, "other", password, "no such role"))
		s.send(
			http.StatusBadRequest,
			request{method: http.MethodPost, path: "/v1/sessions", body: fields{"user": markedUser, "passwort": password}},
		)
		s.send(http.StatusBadRequest, request{method: http.MethodPost, path: "/v1/sessions", body: []string{password}})
		s.send(
			http.StatusBadRequest,
			request{method: http.MethodPost, path: "/v1/sessions", body: fields{"user": []string{password}, "password": 7}},
		)
		s.send(http.StatusUnsupportedMediaType, request{method: http.MethodPost, path: "/v1/sessions",
			headers: map[string]string{
				"Content-Type": "application/x-www-form-urlencoded",
			}, body: "user=x&password=" + password})
	}
}

// issue logs in on each node in turn and records the returned key.
func (s *secretScanner) issue(what string, r request) string {
	key := s.send(http.StatusCreated, r).body.Key
	s.key(what, key)
	return key
}

// key records a session key, both as text and as decoded bytes.
func (s *secretScanner) key(what, key string) {
	s.secret(what, key)
	parsed, err := session.ParseKey(key)
	if err != nil {
		s.t.Fatalf("%s: %v", what, err)
	}
	switch parsed.Format() {
	case session.KeyNative:
		payload := strings.TrimPrefix(key, session.KeyPrefix)
		s.secret(what+" without its prefix", payload)
		raw, err := base64.RawURLEncoding.DecodeString(payload)
		if err != nil || len(raw) < session.KeySecretBytes {
			s.t.Fatalf("%s: a key of another form than expected", what)
		}
		s.secrets[what+" as bytes"] = raw[:session.KeySecretBytes]
	case session.KeyHex32, session.KeyHex64:
		raw, err := hex.DecodeString(key)
		if err != nil {
			s.t.Fatalf("%s: a key of another form than expected", what)
		}
		s.secrets[what+" as bytes"] = raw
		s.secret(what+" in upper case", strings.ToUpper(key))
	case session.KeyWS:
		s.secret(what+" without user and number", key[strings.LastIndexByte(key, ':')+1:])
	}
}

func (s *secretScanner) secret(what, text string) { s.secrets[what] = []byte(text) }

// send sends the request to one of the nodes; want 0 = any error. Error responses are searched.
func (s *secretScanner) send(want int, r request) httpResponse {
	s.t.Helper()
	node := s.c.nodes[(len(s.secrets)+s.problems)%len(s.c.nodes)]
	l := newHTTPConn(node.api)
	defer l.close()
	a, err := l.do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	if (want != 0 && a.status != want) || (want == 0 && a.status < 400) {
		s.t.Errorf("%s: status %d, want %d: %s", r.method, a.status, want, a.text)
	}
	if a.status >= 400 {
		s.problems++
		s.scanOutput(fmt.Sprintf("the response %d to a %s", a.status, r.method), a.text)
	}
	return a
}

// scanDir searches every file below a data directory.
func (s *secretScanner) scanDir(dir string) {
	err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		s.foundUser = s.foundUser || bytes.Contains(text, []byte(markedUser))
		s.foundHash = s.foundHash || bytes.Contains(text, []byte(passwordHash))
		s.scan(name, text)
		return nil
	})
	if err != nil {
		s.t.Error(err)
	}
}

// passwordHash is the prefix of every password hash. Hashes may appear only in the Raft log.
const passwordHash = "$argon2id$"

// scanOutput searches output, which must not even contain a password hash.
func (s *secretScanner) scanOutput(where string, text []byte) {
	s.scan(where, text)
	s.foundFailure = s.foundFailure || bytes.Contains(text, []byte(`"reason":"wrong_password"`))
	if bytes.Contains(text, []byte(passwordHash)) {
		s.t.Errorf("%s holds the hash of a password", where)
	}
}

// scan fails the test if text contains a secret in any encoding.
func (s *secretScanner) scan(where string, text []byte) {
	s.searched += len(text)
	s.foundRoute = s.foundRoute || bytes.Contains(text, []byte(`"route":"/v1/sessions"`))
	// Preallocated files end in megabytes of zeros. Enough of them stay for a secret that ends in zeros.
	text = text[:min(len(text), len(bytes.TrimRight(text, "\x00"))+1024)]
	for what, secret := range s.secrets {
		for form, value := range encodings(secret) {
			if bytes.Contains(text, value) {
				s.t.Errorf("%s holds the %s, %s", where, what, form)
			}
		}
	}
}

// encodings returns the encodings in which a secret could appear.
func encodings(secret []byte) map[string][]byte {
	return map[string][]byte{
		"as it is":         secret,
		"in hex":           []byte(hex.EncodeToString(secret)),
		"in upper hex":     []byte(strings.ToUpper(hex.EncodeToString(secret))),
		"in base64":        []byte(base64.RawStdEncoding.EncodeToString(secret)),
		"in URL base64":    []byte(base64.RawURLEncoding.EncodeToString(secret)),
		"in Go's brackets": []byte(strings.Trim(fmt.Sprint(secret), "[]")),
	}
}

// commandLine returns a process's command line as other users see it.
func commandLine(t *testing.T, pid int) []byte {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil { // not Linux
		text, err = exec.Command("ps", "-o", "args=", "-p", fmt.Sprint(pid)).Output()
	}
	if err != nil || !bytes.Contains(text, []byte("server")) {
		t.Errorf("the process list shows %q, %v; want the command line of a server", text, err)
	}
	return text
}

func randomBytes(t *testing.T, n int) []byte {
	t.Helper()
	b := make([]byte, n)
	if _, err := rand.Read(b); err != nil {
		t.Fatal(err)
	}
	return b
}
