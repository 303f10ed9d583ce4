package console

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// pageForm is the template of all actions.
	pageForm = "form"
	// fieldFormURL is the hidden field with the URL that showed a form. A new login returns there.
	fieldFormURL = "form_url"
)

// action is a change that an admin makes with one form: a GET shows the form, and a POST submits it.
type action struct {
	path string // below Path
	// scope is what the service requires for submit. The form is shown only to an admin who has it.
	scope  contract.Scope
	form   func(context.Context, *adminRequest) (formView, error)
	submit func(context.Context, *adminRequest) (submitResult, error)
}

// formView is the template data for the form of an action.
type formView struct {
	Title   string
	Effects []string // sentences on what the action does
	Fields  []formField
	Button  string
	Danger  bool   // the action destroys something or locks a user out
	Cancel  string // URL of the page that offers the action

	Path, FormURL string // where the form is submitted, and the URL that showed it
	Problem       string // why the last submission failed
}

// formField is an input of a form.
type formField struct {
	Name, Label, Value, Hint string
	Type                     string // of the HTML input; "" = text. With Options, "checkbox" or "" for a select.
	Autocomplete             string // "" = off
	Required                 bool
	Secret                   bool // its value is never sent back, although it is no password
	Options                  []formOption
}

type formOption struct {
	Value, Hint string
	Chosen      bool
}

func hiddenField(name, value string) formField {
	return formField{Name: name, Value: value, Type: "hidden"}
}

// withChosen returns f with exactly the given options selected.
func (f formField) withChosen(values ...string) formField {
	f.Options = slices.Clone(f.Options)
	for i, o := range f.Options {
		f.Options[i].Chosen = slices.Contains(values, o.Value)
	}
	return f
}

// actionPage returns the page of an action.
func (c *console) actionPage(a action) pageSpec {
	load := func(ctx context.Context, req *adminRequest) (formView, error) {
		if err := c.service.Authorize(ctx, req.Call, a.scope); err != nil {
			return formView{}, err
		}
		view, err := a.form(ctx, req)
		view.Path = Path + a.path
		view.FormURL = req.pageURL
		if req.pageURL == "" {
			view.FormURL = consolePathOrStart(req.form.Get(fieldFormURL))
		}
		return view, err
	}
	return pageSpec{
		name: strings.NewReplacer("/", "_", "-", "_").Replace(a.path[1:]), path: Path + a.path, isAction: true,
		show: func(ctx context.Context, req *adminRequest) (any, error) { return load(ctx, req) },
		submit: func(ctx context.Context, req *adminRequest) (submitResult, error) {
			result, err := a.submit(ctx, req)
			if err == nil {
				return result, nil
			}
			if view, failed := load(ctx, req); failed == nil {
				if session.CodeOf(err) != session.CodeVersionMismatch { // stale input would undo the other change
					view.restoreInput(req.form)
				}
				req.rejectedForm = &view
			}
			return result, err
		},
	}
}

// restoreInput puts the submitted values back into the form, except secrets.
func (v *formView) restoreInput(submitted url.Values) {
	for i, f := range v.Fields {
		if f.Type != "password" && !f.Secret {
			f.Value = submitted.Get(f.Name)
			v.Fields[i] = f.withChosen(submitted[f.Name]...)
		}
	}
}

// notice names the result of an action in the URL of the next page. A URL cannot carry the text itself, or a link could
// put any text into the console.
type notice string

const (
	noticeAdded        notice = "added"
	noticeSaved        notice = "saved"
	noticeDeleted      notice = "deleted"
	noticeDisabled     notice = "disabled"
	noticeEnabled      notice = "enabled"
	noticePassword     notice = "password"
	noticeUnlocked     notice = "unlocked"
	noticeNotLocked    notice = "not_locked"
	noticeFactorsReset notice = "factors_reset"
	noticeMemberAdded  notice = "member_added"
	noticeMemberGone   notice = "member_removed"
)

// text returns "" for an unknown notice.
func (n notice) text() string {
	return map[notice]string{
		noticeAdded: "Added.", noticeSaved: "Saved.", noticeDeleted: "Deleted.",
		noticeDisabled: "The user is disabled.", noticeEnabled: "The user is enabled.",
		noticePassword: "The password was changed.", noticeUnlocked: "The failed logins were reset.",
		noticeNotLocked: "The user has no failed logins to reset.", noticeFactorsReset: "The second factors were removed.",
		noticeMemberAdded: "The member was added.", noticeMemberGone: "The member was removed.",
	}[n]
}

// redirectWithNotice returns a redirect to a page that reports the result.
func redirectWithNotice(pageURL string, n notice) submitResult {
	separator := "?"
	if strings.Contains(pageURL, "?") {
		separator = "&"
	}
	return submitResult{redirectTo: pageURL + separator + "done=" + string(n)}
}

// detailURL returns the URL of the page of one user, group, application or policy.
func detailURL(page, name string) string {
	return Path + "/" + page + "?name=" + url.QueryEscape(name)
}

// splitList returns the items of a comma-separated list.
func splitList(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// parseVersionField returns the version of the user or policy that a form was based on.
func parseVersionField(req *adminRequest) (uint64, error) {
	version, err := strconv.ParseUint(req.form.Get("version"), 10, 64)
	if err != nil {
		return 0, session.Invalid("version", "the form lacks the version that the change is based on")
	}
	return version, nil
}
