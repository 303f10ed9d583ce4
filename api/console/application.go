package console

import (
	"context"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// pageKey is the page that shows a new key of an application.
const pageKey = "key"

// applicationView is the template data for an application's page.
type applicationView struct {
	applicationRow
	Keys      []sessionRow
	Incidents []applicationIncidentRow
	Ended     int // keys that a form has just revoked
}

// issuedKeyView is the template data for a new key. Both Key and URL are secrets.
type issuedKeyView struct {
	Application, Key string
	URL              string // "" = the Redis protocol is disabled at this node
}

func (c *console) showApplication(ctx context.Context, req *adminRequest) (any, error) {
	a, _, err := c.service.GetApplication(ctx, req.Call, req.form.Get("name"))
	if err != nil {
		return nil, err
	}
	view := applicationView{applicationRow: applicationRow{a, displayTime{a.CreatedAt, req.admin.At}}, Ended: req.ended()}
	account, err := c.loadUserSessions(ctx, req, a.Name)
	view.Keys = account.Keys
	view.Incidents = newIncidentRows(a, req.admin.At)
	return view, err
}

func (c *console) applicationActions() []action {
	return []action{
		{"/application/add", contract.ScopeAdmin, addApplicationForm, c.addApplication},
		{"/application/edit", contract.ScopeAdmin, c.editApplicationForm, c.editApplication},
		{"/application/find", contract.ScopeRead, c.findSessionForm, c.findSession},
		{"/application/key", contract.ScopeAdmin, c.issueKeyForm, c.issueKey},
		{"/application/delete", contract.ScopeAdmin, c.deleteApplicationForm, c.deleteApplication},
	}
}

// The field of the quota has the name that the service uses in errors.
const fieldQuota = "max_memory_bytes"

// quotaFields returns the inputs that adding and editing an application share, filled with a.
func quotaFields(a session.Application) []formField {
	return []formField{
		{
			Name: fieldQuota, Label: "Memory quota", Value: formatQuota(a.MaxMemoryBytes),
			Hint: "Such as 256 MiB. Empty means an equal share of the cluster's memory.",
		},
		formField{Name: "eviction", Label: "At the quota", Options: []formOption{
			{Value: string(session.EvictAnonymous), Hint: "evict anonymous sessions"},
			{Value: string(session.EvictVolatileTTL), Hint: "also evict keys with a TTL"},
			{Value: string(session.EvictNothing), Hint: "reject writes"},
		}}.withChosen(string(a.Eviction)),
	}
}

// formatQuota formats a size without rounding, so that saving the form does not change it. It returns "" for 0.
func formatQuota(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for bytes%humanize.KiByte == 0 {
		bytes, units = bytes/humanize.KiByte, units[1:]
	}
	return strconv.FormatInt(bytes, 10) + " " + units[0]
}

// parseQuotaFields returns the change that the fields of quotaFields describe.
func parseQuotaFields(req *adminRequest) (ch session.ApplicationChange, _ error) {
	text := strings.TrimSpace(req.form.Get(fieldQuota))
	bytes, err := humanize.ParseBytes(text)
	if err != nil && text != "" {
		return ch, session.Invalid(fieldQuota, "write a size such as 256 MiB")
	}
	ch.MaxMemoryBytes = new(int64(min(bytes, contract.MaxQuotaBytes+1))) // the service rejects the excess
	ch.Eviction = new(session.Eviction(req.form.Get("eviction")))
	return ch, nil
}

func addApplicationForm(context.Context, *adminRequest) (formView, error) {
	return formView{
		Title: "Add an application", Button: "Add application", Cancel: Path + "/applications",
		Effects: []string{"The next page shows the application's key once."},
		Fields:  append([]formField{{Name: "name", Label: "Name", Required: true}}, quotaFields(session.Application{})...),
	}, nil
}

func (c *console) addApplication(ctx context.Context, req *adminRequest) (submitResult, error) {
	quota, err := parseQuotaFields(req)
	if err != nil {
		return submitResult{}, err
	}
	a := quota.Apply(session.Application{Name: req.form.Get("name")})
	created, err := c.service.CreateApplication(ctx, req.Call, a)
	return showIssuedKey(req, created), err
}

func showIssuedKey(req *adminRequest, a session.ApplicationWithKey) submitResult {
	view := issuedKeyView{Application: a.Name, Key: a.Key.Reveal(), URL: req.redis.URL(a)}
	return submitResult{page: pageKey, data: view}
}

// applicationForm returns the application that the request names, and the common part of its forms.
func (c *console) applicationForm(ctx context.Context, req *adminRequest) (session.Application, formView, error) {
	a, _, err := c.service.GetApplication(ctx, req.Call, req.form.Get("name"))
	return a, formView{Fields: []formField{hiddenField("name", a.Name)}, Cancel: detailURL("application", a.Name)}, err
}

func (c *console) editApplicationForm(ctx context.Context, req *adminRequest) (formView, error) {
	a, view, err := c.applicationForm(ctx, req)
	view.Title, view.Button = "Quota of "+a.Name, "Save"
	view.Effects = []string{"The application uses " + humanize.IBytes(uint64(a.Usage.MemoryBytes)) + " now."}
	view.Fields = append(view.Fields, quotaFields(a)...)
	return view, err
}

func (c *console) editApplication(ctx context.Context, req *adminRequest) (submitResult, error) {
	quota, err := parseQuotaFields(req)
	if err != nil {
		return submitResult{}, err
	}
	a, _, err := c.service.UpdateApplication(ctx, req.Call, req.form.Get("name"), quota)
	return redirectWithNotice(detailURL("application", a.Name), noticeSaved), err
}

func (c *console) issueKeyForm(ctx context.Context, req *adminRequest) (formView, error) {
	a, view, err := c.applicationForm(ctx, req)
	view.Title, view.Button = "Issue a new key for "+a.Name+"?", "Issue key"
	view.Effects = []string{"The next page shows the key once.", "Earlier keys stay valid until you revoke them."}
	return view, err
}

func (c *console) issueKey(ctx context.Context, req *adminRequest) (submitResult, error) {
	issued, err := c.service.IssueApplicationKey(ctx, req.Call, req.form.Get("name"))
	return showIssuedKey(req, issued), err
}

func (c *console) deleteApplicationForm(ctx context.Context, req *adminRequest) (formView, error) {
	a, view, err := c.applicationForm(ctx, req)
	view.Title = "Delete " + a.Name + "?"
	view.Button = "Delete"
	view.Danger = true
	view.Effects = []string{
		"Its keys are revoked, and all its data is deleted. This cannot be undone.",
		"Its users are logged out. Active sessions: " + formatNumber(a.Sessions) + ".",
	}
	return view, err
}

func (c *console) deleteApplication(ctx context.Context, req *adminRequest) (submitResult, error) {
	_, err := c.service.DeleteApplication(ctx, req.Call, req.form.Get("name"))
	return redirectWithNotice(Path+"/applications", noticeDeleted), err
}
