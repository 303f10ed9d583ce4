package dynamodb_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
	"github.com/hydrastore/hydrastore/session"
)

const waitTimeout = 30 * time.Second

// configFor returns a configuration with a long timeout, because the test machine may be busy.
func configFor(s *dynamodbtest.Server) dynamodb.Config {
	return dynamodb.Config{
		Timeout: waitTimeout, Table: "tokens", Region: "eu-west-1", AccessKey: "test", SecretKey: "test-secret-key",
		Endpoint: s.Endpoint,
	}
}

func createTable(t *testing.T, c dynamodb.Config) {
	t.Helper()
	if err := dynamodb.CreateTable(t.Context(), c, t.Logf); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, c dynamodb.Config) *dynamodb.Store {
	t.Helper()
	s, err := dynamodb.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// rawClient returns a client that bypasses the store.
func rawClient(endpoint string) *sdk.Client {
	return sdk.New(
		sdk.Options{
			BaseEndpoint: &endpoint,
			Region:       "eu-west-1",
			Credentials:  credentials.NewStaticCredentialsProvider("test", "test-secret-key", ""),
			HTTPClient:   &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
		},
	)
}

// openWithProxy opens one store behind a fault-injecting proxy and another with a direct connection.
func openWithProxy(t *testing.T) (*faultProxy, *dynamodb.Store, *dynamodb.Store) {
	t.Helper()
	server := dynamodbtest.Start(t)
	y := startProxy(t, server.Endpoint)
	c := configFor(server)
	createTable(t, c)
	other := open(t, c)
	c.Endpoint = y.URL
	return y, open(t, c), other
}

func put(t *testing.T, s *dynamodb.Store, id, value string, expected string) string {
	t.Helper()
	version, err := s.Put(t.Context(), id, []byte(value), expected)
	if err != nil {
		t.Fatalf("put %s: %v", id, err)
	}
	return version
}

func get(t *testing.T, s *dynamodb.Store, id string) storelog.Record {
	t.Helper()
	got, _, err := s.Get(t.Context(), id)
	if err != nil {
		t.Fatalf("get %s: %v", id, err)
	}
	return got[0]
}

func wantCode(t *testing.T, what string, err error, code session.Code) {
	t.Helper()
	var e *session.Error
	if !errors.As(err, &e) || e.Code != code {
		t.Errorf("%s: got %v, want %s", what, err, code)
	} else if e.RetryAfter <= 0 && code != session.CodeTooLarge && code != session.CodeInternal {
		t.Errorf("%s: %v has no RetryAfter", what, err)
	}
}

// A write whose response is lost is retried and recognizes its first attempt. If another writer intervened, the outcome
// is unknown.
func TestWrite_LostResponses(t *testing.T) {
	t.Parallel()
	y, s, other := openWithProxy(t)
	y.inject("PutItem", times(3, dropResponse)...)
	first := put(t, s, "ada", "one", "")
	if r := get(t, other, "ada"); r.Version != first || string(r.Value) != "one" {
		t.Errorf("after lost responses: got %+v, want version %q", r, first)
	}
	if n := y.count("PutItem"); n != 4 {
		t.Errorf("sent %d times, want 4", n)
	}

	y.inject("PutItem", times(100, dropResponse)...)
	_, err := s.Put(t.Context(), "ada", []byte("two"), first)
	wantCode(t, "all responses lost", err, session.CodeOutcomeUnknown)
	second := get(t, other, "ada").Version
	y.inject("PutItem", dropResponseAnd(func() { put(t, other, "ada", "another's", get(t, other, "ada").Version) }))
	_, err = s.Put(t.Context(), "ada", []byte("three"), second)
	wantCode(t, "changed by another writer after the response was lost", err, session.CodeOutcomeUnknown)
	last := get(t, other, "ada")
	if string(last.Value) != "another's" {
		t.Errorf("the repeated write has undone another's: %q", last.Value)
	}
	y.inject("DeleteItem", dropResponse)
	wantCode(t, "delete", s.Delete(t.Context(), "ada", last.Version), session.CodeOutcomeUnknown)
	if r := get(t, other, "ada"); r.Version != "" {
		t.Errorf("after delete: %+v", r)
	}
	y.inject("GetItem", times(3, dropResponse)...)
	if r := get(t, s, "ada"); r.Version != "" {
		t.Errorf("a read whose responses were lost: %+v", r)
	}
}

// Transient errors are retried, definite failures are reported as such, and errors contain no secrets.
func TestStore_ClassifiesErrors(t *testing.T) {
	t.Parallel()
	y, s, other := openWithProxy(t)
	for _, c := range []struct {
		what     string
		outcomes []outcome
		code     session.Code // "" = it eventually succeeds
		sent     int          // requests; 0 = any number
	}{
		{"throttled twice", times(2, reject(400, "ProvisionedThroughputExceededException")), "", 3},
		{"throttled for good", times(100, reject(400, "ThrottlingException")), session.CodeOverloaded, 6},
		{"a server's fault", times(2, reject(500, "InternalServerError")), "", 3},
		{"a server's fault for good", times(100, reject(500, "InternalServerError")), session.CodeOutcomeUnknown, 6},
		{"no permission", times(1, reject(400, "AccessDeniedException")), session.CodeUnavailable, 1},
		{"no table", times(1, reject(400, "ResourceNotFoundException")), session.CodeUnavailable, 1},
		{"another key", times(1, reject(400, "ValidationException")), session.CodeInternal, 1},
		{"something new", times(1, reject(400, "SomethingNewException")), session.CodeInternal, 1},
	} {
		y.inject("PutItem", c.outcomes...)
		_, err := s.Put(t.Context(), c.what, []byte("v"), "")
		if c.code == "" && err != nil {
			t.Errorf("%s: %v", c.what, err)
		} else if c.code != "" {
			wantCode(t, c.what, err, c.code)
		}
		if n := y.count("PutItem"); n != c.sent {
			t.Errorf("%s: sent %d times, want %d", c.what, n, c.sent)
		}
		if done := get(t, other, c.what).Version != ""; done != (c.code == "") {
			t.Errorf("%s: done: %v", c.what, done)
		}
		if strings.Contains(fmt.Sprint(err), "test-secret-key") {
			t.Errorf("%s: the error contains the secret key", c.what)
		}
		y.inject("PutItem")
	}
	c := configFor(dynamodbtest.Start(t))
	createTable(t, c)
	away := startProxy(t, c.Endpoint)
	c.Endpoint, c.Timeout = away.URL, 2*time.Second
	away.inject("PutItem", hang)
	put(t, open(t, c), "silence", "v", "")
	if n := away.count("PutItem"); n < 2 {
		t.Errorf("silence: sent %d times, want it again", n)
	}
	_, err := s.Put(t.Context(), "big", make([]byte, storelog.MaxValueBytes+1), "")
	wantCode(t, "too large", err, session.CodeTooLarge)
}

func TestStore_IsThrottledAfterSuccessfulRetry(t *testing.T) {
	t.Parallel()
	y, s, _ := openWithProxy(t)
	y.inject("PutItem", reject(500, "InternalServerError"))
	put(t, s, "first", "v", "")
	if s.IsThrottled() {
		t.Error("a server's fault counts as throttling")
	}
	testutil.Eventually(t, "a retried write to leave the store throttled", func() bool { // a slow machine can miss it
		y.inject("PutItem", reject(400, "ThrottlingException"))
		put(t, s, rand.Text(), "v", "")
		return s.IsThrottled()
	})
	testutil.Eventually(t, "the throttling to end", func() bool { return !s.IsThrottled() })
}

// While DynamoDB is down, every call fails quickly with a definite error and Ready fails. The store recovers
// afterwards.
func TestStore_DynamoDBDown(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	c := configFor(server)
	createTable(t, c)
	y := startProxy(t, server.Endpoint)
	c.Endpoint, c.HealthInterval = y.URL, 20*time.Millisecond
	s := open(t, c)
	if err := s.Ready(); err != nil {
		t.Fatal(err)
	}
	address := y.Listener.Addr().String()
	y.CloseClientConnections()
	y.Close()
	begin := time.Now()
	_, _, err := s.Get(t.Context(), "ada") // detects the dead connections
	wantCode(t, "get", err, session.CodeUnavailable)
	_, err = s.Put(t.Context(), "ada", []byte("v"), "")
	wantCode(t, "put", err, session.CodeUnavailable)
	_, _, err = s.Scan(t.Context(), "", 1)
	wantCode(t, "scan", err, session.CodeUnavailable)
	if took := time.Since(begin); took > waitTimeout/2 {
		t.Errorf("three calls took %v", took)
	}
	testutil.Eventually(t, "not ready", func() bool { return s.Ready() != nil })
	late := open(t, c) // a node that starts while DynamoDB is down
	wantCode(t, "ready", late.Ready(), session.CodeUnavailable)

	y.serveAt(t, address)
	testutil.Eventually(t, "ready again", func() bool { return s.Ready() == nil && late.Ready() == nil })
	put(t, s, "ada", "v", "")
}

// A node with a skewed clock rejects requests and gives the reason, until the clock is corrected.
func TestStore_ClockSkew(t *testing.T) {
	t.Parallel()
	y, s, _ := openWithProxy(t)
	put(t, s, "ada", "v", "")
	for _, off := range []time.Duration{-time.Minute, time.Minute} {
		y.setDate(time.Now().Add(off).UTC().Format(http.TimeFormat))
		_, _, err := s.Get(t.Context(), "ada")
		wantCode(t, "the response that reveals it", err, session.CodeUnavailable)
		_, err = s.Put(t.Context(), "bob", []byte("v"), "")
		wantCode(t, "put", err, session.CodeUnavailable)
		wantCode(t, "ready", s.Ready(), session.CodeUnavailable)
		if !strings.Contains(err.Error(), "clock") {
			t.Errorf("the error does not say what is wrong: %v", err)
		}
		y.setDate("")
		s.CheckHealth(t.Context())
		if err := s.Ready(); err != nil {
			t.Errorf("the clock is right again: %v", err)
		}
	}
	y.setDate(time.Now().Add(-time.Second).UTC().Format(http.TimeFormat)) // within tolerance: dates are whole seconds
	get(t, s, "ada")
}

// Items have the documented layout, and foreign items are left alone.
func TestStore_ItemLayout(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	c := configFor(server)
	createTable(t, c)
	s, table := open(t, c), rawClient(server.Endpoint)
	version := put(t, s, "head", "v", "")
	key := map[string]types.AttributeValue{"username": &types.AttributeValueMemberS{Value: "log#head"}}
	got, err := table.GetItem(t.Context(), &sdk.GetItemInput{TableName: aws.String("tokens"), Key: key})
	if err != nil {
		t.Fatal(err)
	}
	if v, ok := got.Item["version"].(*types.AttributeValueMemberS); !ok || v.Value != version || len(got.Item) != 3 {
		t.Errorf("item: %+v", got.Item)
	}
	other := map[string]types.AttributeValue{"username": &types.AttributeValueMemberS{Value: "ada"}}
	if _, err := table.PutItem(t.Context(), &sdk.PutItemInput{TableName: aws.String("tokens"), Item: other}); err != nil {
		t.Fatal(err)
	}
	if page, next, err := s.Scan(t.Context(), "", 10); err != nil || len(page) != 1 || page[0].Name != "head" ||
		next != "" {
		t.Errorf("scan: %+v, next %q, %v", page, next, err)
	}
}

// Ready and errors name the command that creates the table.
func TestStore_MissingTable(t *testing.T) {
	t.Parallel()
	c := configFor(dynamodbtest.Start(t))
	s := open(t, c)
	wantCode(t, "ready", s.Ready(), session.CodeUnavailable)
	_, err := s.Put(t.Context(), "ada", []byte("v"), "")
	wantCode(t, "put", err, session.CodeUnavailable)
	if !strings.Contains(err.Error(), "hydrastore backend create-table") {
		t.Errorf("the error does not say what to do: %v", err)
	}
}

// CreateTable reports progress, is idempotent and rejects a table with another key.
func TestCreateTable(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	c := configFor(server)
	var logged []string
	logf := func(format string, args ...any) { logged = append(logged, fmt.Sprintf(format, args...)) }
	if err := dynamodb.CreateTable(t.Context(), c, logf); err != nil {
		t.Fatal(err)
	}
	if text := strings.Join(logged, "\n"); !strings.Contains(text, "is being created") || !strings.Contains(text,
		"serves") {
		t.Errorf("logged: %s", text)
	}
	if err := dynamodb.CreateTable(t.Context(), c, logf); err != nil {
		t.Errorf("again: %v", err)
	}
	if err := open(t, c).Ready(); err != nil {
		t.Errorf("ready: %v", err)
	}

	other := c
	other.Table = "others"
	_, err := rawClient(
		server.Endpoint,
	).CreateTable(t.Context(), &sdk.CreateTableInput{TableName: &other.Table, BillingMode: types.BillingModePayPerRequest,
		AttributeDefinitions: []types.AttributeDefinition{
			{AttributeName: aws.String("token"), AttributeType: types.ScalarAttributeTypeS},
		},
		KeySchema: []types.KeySchemaElement{{AttributeName: aws.String("token"), KeyType: types.KeyTypeHash}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := dynamodb.CreateTable(t.Context(), other, logf); err == nil || !strings.Contains(err.Error(), "another key") {
		t.Errorf("a table with another key: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := dynamodb.CreateTable(ctx, c, logf); err == nil {
		t.Error("an ended context made a table")
	}
}

// Invalid settings are reported without connecting.
func TestValidate(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]dynamodb.Config{
		"no table":           {},
		"a short name":       {Table: "ab"},
		"a bad name":         {Table: "a table"},
		"half a key":         {Table: "tokens", AccessKey: "a"},
		"the other half":     {Table: "tokens", SecretKey: "a"},
		"key and profile":    {Table: "tokens", AccessKey: "a", SecretKey: "b", Profile: "p"},
		"no URL":             {Table: "tokens", Endpoint: "dynamodb.example:8000"},
		"another protocol":   {Table: "tokens", Endpoint: "ftp://dynamodb.example"},
		"a password in it":   {Table: "tokens", Endpoint: "https://user:password@dynamodb.example"},
		"an unknown profile": {Table: "tokens", Region: "eu-west-1", Profile: "there-is-no-such-profile"},
	} {
		if s, err := dynamodb.Open(t.Context(), c); err == nil {
			_ = s.Close()
			t.Errorf("%s: opened", what)
		}
	}
}

// The documentation lists the permissions in the code.
func TestDocs_ListPermissions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/backends.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{dynamodb.Permissions, dynamodb.TablePermissions} {
		if !strings.Contains(string(page), text) {
			t.Errorf("docs/backends.md does not have %q", text)
		}
	}
}
