package dynamodb_test

import (
	"context"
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

const patience = 30 * time.Second

// at waits for answers longer than the default: the server runs on a machine that has much else to do.
func at(s *dynamodbtest.Server) dynamodb.Config {
	return dynamodb.Config{
		Timeout: patience, Table: "tokens", Region: "eu-west-1", AccessKey: "test", SecretKey: "test-secret-key",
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

// raw is a client that sees what is really in the table.
func raw(endpoint string) *sdk.Client {
	return sdk.New(
		sdk.Options{
			BaseEndpoint: &endpoint,
			Region:       "eu-west-1",
			Credentials:  credentials.NewStaticCredentialsProvider("test", "test-secret-key", ""),
			HTTPClient:   &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
		},
	)
}

// throughWay opens one store whose requests can be met on their way, and another beside it.
func throughWay(t *testing.T) (*way, *dynamodb.Store, *dynamodb.Store) {
	t.Helper()
	server := dynamodbtest.Start(t)
	y := startWay(t, server.Endpoint)
	c := at(server)
	createTable(t, c)
	other := open(t, c)
	c.Endpoint = y.URL
	return y, open(t, c), other
}

func put(t *testing.T, s *dynamodb.Store, id, value string, was string) string {
	t.Helper()
	version, err := s.Put(t.Context(), id, []byte(value), was)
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
		t.Errorf("%s: %v does not say when to come again", what, err)
	}
}

// TestLostAnswers: a write whose answer is lost is sent again and recognises itself; what others have changed since
// cannot be told.
func TestLostAnswers(t *testing.T) {
	t.Parallel()
	y, s, other := throughWay(t)
	y.meet("PutItem", times(3, loseAnswer)...)
	first := put(t, s, "ada", "one", "")
	if r := get(t, other, "ada"); r.Version != first || string(r.Value) != "one" {
		t.Errorf("after lost answers: got %+v, want version %q", r, first)
	}
	if n := y.count("PutItem"); n != 4 {
		t.Errorf("sent %d times, want 4", n)
	}

	y.meet("PutItem", times(100, loseAnswer)...)
	_, err := s.Put(t.Context(), "ada", []byte("two"), first)
	wantCode(t, "all answers lost", err, session.CodeOutcomeUnknown)
	second := get(t, other, "ada").Version
	y.meet("PutItem", loseAnswerAnd(func() { put(t, other, "ada", "another's", get(t, other, "ada").Version) }))
	_, err = s.Put(t.Context(), "ada", []byte("three"), second)
	wantCode(t, "changed by another after the answer was lost", err, session.CodeOutcomeUnknown)
	last := get(t, other, "ada")
	if string(last.Value) != "another's" {
		t.Errorf("the repeated write has undone another's: %q", last.Value)
	}
	y.meet("DeleteItem", loseAnswer)
	wantCode(t, "delete", s.Delete(t.Context(), "ada", last.Version), session.CodeOutcomeUnknown)
	if r := get(t, other, "ada"); r.Version != "" {
		t.Errorf("after delete: %+v", r)
	}
	y.meet("GetItem", times(3, loseAnswer)...)
	if r := get(t, s, "ada"); r.Version != "" {
		t.Errorf("a read whose answers were lost: %+v", r)
	}
}

// TestRefusals: what DynamoDB says is judged: what helps is tried again, what was not done is said so, and secrets stay
// out of errors.
func TestRefusals(t *testing.T) {
	t.Parallel()
	y, s, other := throughWay(t)
	for _, c := range []struct {
		what     string
		outcomes []outcome
		code     session.Code // "" = it succeeds in the end
		sent     int          // requests; 0 = any number
	}{
		{"throttled twice", times(2, refuse(400, "ProvisionedThroughputExceededException")), "", 3},
		{"throttled for good", times(100, refuse(400, "ThrottlingException")), session.CodeOverloaded, 6},
		{"a server's fault", times(2, refuse(500, "InternalServerError")), "", 3},
		{"a server's fault for good", times(100, refuse(500, "InternalServerError")), session.CodeOutcomeUnknown, 6},
		{"no permission", times(1, refuse(400, "AccessDeniedException")), session.CodeUnavailable, 1},
		{"no table", times(1, refuse(400, "ResourceNotFoundException")), session.CodeUnavailable, 1},
		{"another key", times(1, refuse(400, "ValidationException")), session.CodeInternal, 1},
		{"something new", times(1, refuse(400, "SomethingNewException")), session.CodeInternal, 1},
	} {
		y.meet("PutItem", c.outcomes...)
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
			t.Errorf("%s: the error tells the secret key", c.what)
		}
		y.meet("PutItem")
	}
	c := at(dynamodbtest.Start(t))
	createTable(t, c)
	away := startWay(t, c.Endpoint)
	c.Endpoint, c.Timeout = away.URL, 2*time.Second
	away.meet("PutItem", silent)
	put(t, open(t, c), "silence", "v", "")
	if n := away.count("PutItem"); n < 2 {
		t.Errorf("silence: sent %d times, want it again", n)
	}
	_, err := s.Put(t.Context(), "big", make([]byte, storelog.MaxValueBytes+1), "")
	wantCode(t, "too large", err, session.CodeTooLarge)
}

// TestAway: while DynamoDB is gone every call ends soon, says that nothing was done, and Ready says so; then all goes
// on.
func TestAway(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	c := at(server)
	createTable(t, c)
	y := startWay(t, server.Endpoint)
	c.Endpoint, c.HealthInterval = y.URL, 20*time.Millisecond
	s := open(t, c)
	if err := s.Ready(); err != nil {
		t.Fatal(err)
	}
	address := y.Listener.Addr().String()
	y.CloseClientConnections()
	y.Close()
	begin := time.Now()
	_, _, err := s.Get(t.Context(), "ada") // which finds out that connections are dead
	wantCode(t, "get", err, session.CodeUnavailable)
	_, err = s.Put(t.Context(), "ada", []byte("v"), "")
	wantCode(t, "put", err, session.CodeUnavailable)
	_, _, err = s.Scan(t.Context(), "", 1)
	wantCode(t, "scan", err, session.CodeUnavailable)
	if took := time.Since(begin); took > patience/2 {
		t.Errorf("three calls took %v", took)
	}
	testutil.Eventually(t, "not ready", func() bool { return s.Ready() != nil })
	late := open(t, c) // a node that starts while it is away
	wantCode(t, "ready", late.Ready(), session.CodeUnavailable)

	back := restartWay(t, y, address)
	defer back()
	testutil.Eventually(t, "ready again", func() bool { return s.Ready() == nil && late.Ready() == nil })
	put(t, s, "ada", "v", "")
}

// TestClockThatIsOff: a node whose clock is far off serves nothing, and says why; it serves again when the clock is
// right.
func TestClockThatIsOff(t *testing.T) {
	t.Parallel()
	y, s, _ := throughWay(t)
	put(t, s, "ada", "v", "")
	for _, off := range []time.Duration{-time.Minute, time.Minute} {
		y.setDate(time.Now().Add(off).UTC().Format(http.TimeFormat))
		_, _, err := s.Get(t.Context(), "ada")
		wantCode(t, "the answer that tells it", err, session.CodeUnavailable)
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
	y.setDate(time.Now().Add(-time.Second).UTC().Format(http.TimeFormat)) // may be right: dates are whole seconds
	get(t, s, "ada")
}

// TestItem: what is in the table is as the documentation says, and what others have put there is left alone.
func TestItem(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	c := at(server)
	createTable(t, c)
	s, table := open(t, c), raw(server.Endpoint)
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

// TestMissingTable: Ready and errors say which command makes it.
func TestMissingTable(t *testing.T) {
	t.Parallel()
	c := at(dynamodbtest.Start(t))
	s := open(t, c)
	wantCode(t, "ready", s.Ready(), session.CodeUnavailable)
	_, err := s.Put(t.Context(), "ada", []byte("v"), "")
	wantCode(t, "put", err, session.CodeUnavailable)
	if !strings.Contains(err.Error(), "hydrastore backend create-table") {
		t.Errorf("the error does not say what to do: %v", err)
	}
}

// TestCreateTable: making a table tells of its progress, may be repeated, and refuses a table with another key.
func TestCreateTable(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	c := at(server)
	var said []string
	say := func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) }
	if err := dynamodb.CreateTable(t.Context(), c, say); err != nil {
		t.Fatal(err)
	}
	if text := strings.Join(said, "\n"); !strings.Contains(text, "is being made") || !strings.Contains(text, "serves") {
		t.Errorf("said: %s", text)
	}
	if err := dynamodb.CreateTable(t.Context(), c, say); err != nil {
		t.Errorf("again: %v", err)
	}
	if err := open(t, c).Ready(); err != nil {
		t.Errorf("ready: %v", err)
	}

	other := c
	other.Table = "others"
	_, err := raw(
		server.Endpoint,
	).CreateTable(t.Context(), &sdk.CreateTableInput{TableName: &other.Table, BillingMode: types.BillingModePayPerRequest,
		AttributeDefinitions: []types.AttributeDefinition{
			{AttributeName: aws.String("token"), AttributeType: types.ScalarAttributeTypeS},
		},
		KeySchema: []types.KeySchemaElement{{AttributeName: aws.String("token"), KeyType: types.KeyTypeHash}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := dynamodb.CreateTable(t.Context(), other, say); err == nil || !strings.Contains(err.Error(), "another key") {
		t.Errorf("a table with another key: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := dynamodb.CreateTable(ctx, c, say); err == nil {
		t.Error("an ended context made a table")
	}
}

// TestValidate: what does not fit together is said before anything is connected.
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

// restartWay serves at the address again.
func restartWay(t *testing.T, y *way, address string) func() {
	t.Helper()
	server := &http.Server{Addr: address, Handler: y, ReadHeaderTimeout: patience}
	listening := make(chan error, 1)
	go func() { listening <- server.ListenAndServe() }()
	return func() {
		_ = server.Close()
		<-listening
	}
}

// TestPageTellsThePermissions that the code names.
func TestPageTellsThePermissions(t *testing.T) {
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
