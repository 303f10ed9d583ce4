package cli_test

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Activity implements contract.AdminReports: two steps of one hour.
func (f *fake) Activity(_ context.Context, c contract.Call) (session.Activity, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	begin := time.Date(2026, 3, 1, 9, 40, 0, 0, time.UTC)
	return session.Activity{Step: session.ActivityStepLength, Steps: []session.ActivityStep{
		{Begin: begin, Logins: 3, Rejected: 1, Sessions: 8, Ends: map[string]int{"idle": 1}},
		{Begin: begin.Add(session.ActivityStepLength), Logins: 4, Sessions: 9, Ends: map[string]int{"idle": 1, "logout": 2}},
	}}, err
}

// History implements contract.AdminReports: an audit log with one event, on the second page.
func (f *fake) History(_ context.Context, c contract.Call, q session.HistoryQuery) (session.HistoryPage, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	switch {
	case q.User == "unknown":
		return session.HistoryPage{Off: true}, err
	case q.Before == "":
		return session.HistoryPage{Next: "further"}, err
	}
	return session.HistoryPage{Events: []session.HistoryEvent{{
		Time: time.Unix(1_800_000_000, 0), Kind: session.EventLogin, Description: "logged in", User: q.User,
	}}}, err
}

// PreviewPolicy returns the effect that PatchPolicy would have on existing sessions, and changes nothing. Its role and
// errors are those of PatchPolicy.
func (f *fake) PreviewPolicy(
	_ context.Context, c contract.Call, name string, ch session.PolicyChange,
) (session.PolicyPreview, error) {
	_, err := f.enter(c)
	defer f.mu.Unlock()
	p := contract.ApplyPolicyChange(ch, contract.DefaultPolicy())
	p.Name = name
	return session.PolicyPreview{Policy: session.PolicyResult{Policy: p}, Sessions: 7, EndNow: 2, EndSooner: 4}, err
}
