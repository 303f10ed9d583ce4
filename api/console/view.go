package console

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// templateData is the data passed to every template.
type templateData struct {
	Page   string
	Admin  string // the logged-in admin; "" = none or unknown
	Here   string // URL of the page, for forms that return to it
	Notice string // the result of the action that led to this page
	// CanChange reports whether the page shows the controls that need ScopeAdmin.
	CanChange bool
	Data      any
}

func (req *adminRequest) templateData(page string, data any) templateData {
	return templateData{
		Page: page, Admin: req.admin.User, Here: req.pageURL, Notice: notice(req.form.Get("done")).text(),
		CanChange: req.can(contract.ScopeAdmin), Data: data,
	}
}

// navigationLink is an entry of the navigation bar.
type navigationLink struct {
	Title, Path string
	Current     string // the value of aria-current; "" = the page belongs to another entry
}

// Navigation returns the entries of the navigation bar.
func (d templateData) Navigation() (links []navigationLink) {
	for _, entry := range []struct {
		title, path string
		pages       []string // the entry's own page first
	}{
		{"Sessions", "", []string{"sessions", "session", "end"}},
		{"Users", "/users", []string{"users", "user", pageLink}},
		{"Groups", "/groups", []string{"groups", "group"}},
		{"Applications", "/applications", []string{"applications", "application", pageKey, pageLookup}},
		{"Policies", "/policies", []string{"policies", "policy"}}, {"Activity", "/activity", []string{"activity"}},
		{"Audit log", "/audit", []string{"audit"}}, {"Cluster", "/cluster", []string{"cluster"}},
	} {
		link := navigationLink{Title: entry.title, Path: Path + entry.path}
		if i := slices.Index(entry.pages, d.Page); i == 0 {
			link.Current = "page"
		} else if i > 0 {
			link.Current = "true"
		}
		links = append(links, link)
	}
	return links
}
