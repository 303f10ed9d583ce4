package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// policyView is the template data for a policy and the preview of a change.
type policyView struct {
	session.Policy
	Fields  []formField
	OnLimit []sessionLimitActionOption
	Single  bool
	Change  url.Values             // the changed fields, to submit on Save; empty = no change
	Preview *session.PolicyPreview // nil if there is no change or it is invalid
	Problem string                 // why the change is invalid
	Seen    string                 // the policy's version when the form was loaded
}

type sessionLimitActionOption struct {
	Value  session.OnLimit
	Chosen bool
}

func (c *console) showPolicy(ctx context.Context, req *adminRequest) (any, error) {
	current, err := c.service.GetPolicy(ctx, req.Call, req.form.Get("name"))
	if err != nil {
		return nil, err
	}
	view := policyView{Policy: current.Policy, Change: url.Values{}}
	version := strconv.FormatUint(current.Version, 10)
	view.Seen = cmp.Or(req.form.Get("version"), version)
	wanted := policyToForm(current.Policy)
	for name := range wanted {
		given := req.form.Has(name) || name == fieldSingle // browsers omit unchecked checkboxes
		if req.form.Has("preview") && given && req.form.Get(name) != wanted.Get(name) {
			wanted.Set(name, strings.TrimSpace(req.form.Get(name)))
			view.Change.Set(name, wanted.Get(name))
		}
	}
	view.fillFromForm(wanted)
	if view.Seen != version { // saving a stale form would undo a concurrent change to the policy
		view.Problem = "The policy has changed since you opened this page. Select Reset to load the current values."
		return view, nil
	}
	if len(view.Change) == 0 {
		return view, nil
	}
	change, err := parsePolicyForm(view.Change)
	if err == nil {
		var preview session.PolicyPreview
		preview, err = c.service.PreviewPolicy(ctx, req.Call, current.Name, change)
		view.Preview = &preview
	}
	if code := session.CodeOf(err); code == session.CodeInvalid || code == session.CodeTooLarge {
		view.Preview = nil
		view.Problem = fieldErrorText(err)
		err = nil
	}
	view.Change.Set("name", current.Name)
	view.Change.Set("version", version)
	return view, err
}

// Form field names: the API's names without units.
const (
	fieldIdle       = "idle_timeout"
	fieldAbsolute   = "absolute_lifetime"
	fieldInactivity = "inactivity_timeout"
	fieldPerUser    = "max_sessions_per_user"
	fieldPerAddress = "max_sessions_per_address"
	fieldAll        = "max_sessions"
	fieldOnLimit    = "on_limit"
	fieldSingle     = "single_session"
)

// policyToForm converts a policy to form values.
func policyToForm(p session.Policy) url.Values {
	limit := func(n int) string {
		if n == 0 {
			return unlimited
		}
		return strconv.Itoa(n)
	}
	form := url.Values{
		fieldIdle: {formatTimeout(p.IdleTimeout)}, fieldAbsolute: {formatTimeout(p.AbsoluteLifetime)},
		fieldInactivity: {formatTimeout(p.InactivityTimeout)}, fieldPerUser: {limit(p.MaxSessionsPerUser)},
		fieldPerAddress: {limit(p.MaxSessionsPerAddress)}, fieldAll: {limit(p.MaxSessions)},
		fieldOnLimit: {string(p.OnLimit)}, fieldSingle: {""},
	}
	if p.SingleSession {
		form.Set(fieldSingle, "on")
	}
	return form
}

// fillFromForm sets the view's fields from the form values.
func (p *policyView) fillFromForm(form url.Values) {
	for _, f := range []formField{
		{Name: fieldIdle, Label: "Idle timeout", Hint: "A session expires after this time without use."},
		{
			Name: fieldAbsolute, Label: "Absolute lifetime", Hint: "A session expires this long after login, regardless of use.",
		},
		{Name: fieldInactivity, Label: "Inactivity timeout",
			Hint: "A session expires after this time without user activity. Automatic requests do not count."},
		{Name: fieldPerUser, Label: "Sessions per user"},
		{Name: fieldPerAddress, Label: "Sessions per address"},
		{Name: fieldAll, Label: "Sessions in total"},
	} {
		f.Value = form.Get(f.Name)
		p.Fields = append(p.Fields, f)
	}
	for _, value := range []session.OnLimit{session.OnLimitReject, session.OnLimitOldest, session.OnLimitIdle} {
		p.OnLimit = append(p.OnLimit, sessionLimitActionOption{value, form.Get(fieldOnLimit) == string(value)})
	}
	p.Single = form.Get(fieldSingle) != ""
}

// savePolicy handles POST policy.
func (c *console) savePolicy(ctx context.Context, req *adminRequest) (submitResult, error) {
	change, err := parsePolicyForm(req.form)
	if err != nil {
		return submitResult{}, err
	}
	version, err := parseVersionField(req)
	if err != nil {
		return submitResult{}, err
	}
	change.IfMatch = &version
	name := req.form.Get("name")
	_, err = c.service.PatchPolicy(ctx, req.Call, name, change)
	return redirectWithNotice(detailURL("policy", name), noticeSaved), err
}

// parsePolicyForm parses the fields present in a form.
func parsePolicyForm(form url.Values) (ch session.PolicyChange, err error) {
	for name, to := range map[string]**time.Duration{
		fieldIdle: &ch.IdleTimeout, fieldAbsolute: &ch.AbsoluteLifetime, fieldInactivity: &ch.InactivityTimeout,
	} {
		if form.Has(name) {
			value, bad := parseTimeoutField(name, form.Get(name))
			*to, err = &value, errors.Join(err, bad)
		}
	}
	for name, to := range map[string]**int{
		fieldPerUser: &ch.MaxSessionsPerUser, fieldPerAddress: &ch.MaxSessionsPerAddress, fieldAll: &ch.MaxSessions,
	} {
		if form.Has(name) {
			value, bad := parseSessionLimitField(name, form.Get(name))
			*to, err = &value, errors.Join(err, bad)
		}
	}
	if form.Has(fieldOnLimit) {
		value := session.OnLimit(form.Get(fieldOnLimit))
		ch.OnLimit = &value
	}
	if form.Has(fieldSingle) {
		value := form.Get(fieldSingle) != ""
		ch.SingleSession = &value
	}
	return ch, err
}

// noLimit is the form value for no timeout, and unlimited that for no session limit.
const (
	noLimit   = "none"
	unlimited = "unlimited"
)

var timeoutPart = regexp.MustCompile(`^(\d{1,9})\s*(ms|min|m|s|h|d)[a-z]*\s*`)

// parseTimeoutField parses the output of formatTimeout, such as "1 h 30 min".
func parseTimeoutField(name, text string) (sum time.Duration, err error) {
	rest := strings.ToLower(strings.TrimSpace(text))
	if rest == noLimit || rest == "0" {
		return 0, nil
	}
	bad := session.Invalid(name, "write it as %q, or %q", "1 h 30 min", noLimit)
	if rest == "" { // the admin may have cleared the field to retype it
		return 0, bad
	}
	units := map[string]time.Duration{"ms": time.Millisecond, "s": time.Second, "m": time.Minute, "min": time.Minute,
		"h": time.Hour, "d": 24 * time.Hour}
	for rest != "" {
		part := timeoutPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, bad
		}
		n, _ := strconv.ParseInt(part[1], 10, 64) // at most nine digits
		sum += time.Duration(n) * units[part[2]]
		if sum > 2*contract.MaxTimeout || sum < 0 {
			return 0, session.Invalid(name, "must be at most %s", formatTimeout(contract.MaxTimeout))
		}
		rest = rest[len(part[0]):]
	}
	return sum, nil
}

func parseSessionLimitField(name, text string) (int, error) {
	text = strings.ReplaceAll(strings.TrimSpace(text), ",", "")
	if strings.EqualFold(text, unlimited) || strings.EqualFold(text, noLimit) {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, session.Invalid(name, "write a number, or %q", unlimited)
	}
	return n, nil
}

// fieldErrorText describes which form field is invalid, and why.
func fieldErrorText(err error) string {
	var coded *session.Error
	if !errors.As(err, &coded) {
		return capitalizeAndAddPeriod(err.Error())
	}
	name := strings.TrimSuffix(coded.Field, "_s")
	if name == "" {
		return capitalizeAndAddPeriod(coded.Message)
	}
	return capitalizeAndAddPeriod(fmt.Sprintf("%s: %s", strings.ReplaceAll(name, "_", " "), coded.Message))
}
