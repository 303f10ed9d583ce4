package client_test

import (
	"context"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestAdmin_Overview(t *testing.T) {
	t.Parallel()
	service, server, admin := newServer(t)
	ctx := t.Context()
	root := newClient(t, client.Config{Addresses: []string{server.URL}, Key: admin})
	service.AddUser(t, "ada", password)
	found, err := root.ListSessions(ctx, session.Filter{UserPrefix: "AD"}, session.PageRequest{})
	if err != nil || len(found.Items) != 1 || found.Items[0].User != "ada" {
		t.Errorf("search: %+v, %v", found.Items, err)
	}
	_, err = root.Login(ctx, session.Login{User: "ada", Password: "wrong"})
	if session.CodeOf(err) != session.CodeUnauthenticated {
		t.Fatal(err)
	}
	activity, err := root.Activity(ctx)
	if err != nil || activity.Step != session.ActivityStepLength || len(activity.Steps) != 1 {
		t.Fatalf("activity: %+v, %v", activity, err)
	}
	step := activity.Steps[0]
	if !step.Begin.Equal(nodetest.Start().Truncate(activity.Step)) || step.Logins != 2 || step.Sessions != 2 {
		t.Errorf("activity: %+v", step)
	}
	advance(t, service, 10*time.Minute)
	idle := 5 * time.Minute
	preview, err := root.PreviewPolicy(ctx, session.DefaultPolicyName, session.PolicyChange{IdleTimeout: &idle})
	if err != nil || preview.Policy.IdleTimeout != idle || preview.Sessions != 2 || preview.EndNow != 1 ||
		preview.EndSooner != 1 {
		t.Errorf("preview: %+v, %v", preview, err) // the request itself touches the admin's session
	}
	now, err := root.GetPolicy(ctx, session.DefaultPolicyName)
	if err != nil || now.IdleTimeout != policyfield.DefaultIdleTimeout {
		t.Errorf("the preview has changed the policy: %+v, %v", now, err)
	}
}

// withHistory responds like a node with an audit log.
type withHistory struct {
	nodetest.Service
	query   session.HistoryQuery
	history session.HistoryPage
}

func (s *withHistory) History(
	_ context.Context, _ contract.Call, q session.HistoryQuery,
) (session.HistoryPage, error) {
	s.query = q
	return s.history, nil
}

func TestHistory(t *testing.T) {
	t.Parallel()
	service, server, admin := newServer(t)
	q := session.HistoryQuery{
		User: "shop/42", Session: session.ID{7}, Before: "cursor", Limit: 3,
		Kind: session.EventLogin, Since: nodetest.Start(), Until: nodetest.Start().AddDate(0, 0, 1),
	}
	root := newClient(t, client.Config{Addresses: []string{server.URL}, Key: admin})
	if got, err := root.History(t.Context(), session.HistoryQuery{User: "ada"}); err != nil || !got.Off {
		t.Errorf("without an audit log: %+v, %v", got, err)
	}
	address := netip.MustParseAddr("192.0.2.7")
	node := &withHistory{Service: service, history: session.HistoryPage{
		Next: "next", LeaderOnly: true, Lagging: true, ReadBackTo: nodetest.Start(), Events: []session.HistoryEvent{
			{
				Time: nodetest.Start(), Kind: session.EventLogin, Description: "logged in", User: "shop/42", Session: session.ID{7},
				Number: 3, Policy: "default", ClientAddress: address, UserAgent: "browser", Method: "password", Actor: "shop",
				ActorAddress: address,
			},
			{Time: nodetest.Start(), Kind: session.EventSessionEnded, Description: "logged out", Cause: "idle"},
			{Time: nodetest.Start(), Kind: "login_failed", Description: "could not log in", Reason: "wrong_password"},
		},
	}}
	audited := httptest.NewServer(handler(t, node, false))
	t.Cleanup(audited.Close)
	root = newClient(t, client.Config{Addresses: []string{audited.URL}, Key: admin})
	got, err := root.History(t.Context(), q)
	if err != nil || !reflect.DeepEqual(got, node.history) || !reflect.DeepEqual(node.query, q) {
		t.Errorf("query %+v\ngot %+v, %v\nwant %+v", node.query, got, err, node.history)
	}
}
