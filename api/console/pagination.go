package console

import (
	"net/url"
	"strings"
)

// pageLinks are the URLs around one page of a list; "" = there is no such page.
type pageLinks struct{ First, Next string }

// newPageLinks returns the links of the list at path. They keep the request's filters.
func newPageLinks(path string, req *adminRequest, nextCursor string) (links pageLinks) {
	if req.form.Has("cursor") {
		links.First = strings.TrimSuffix(path+"?"+queryWithParam(req.form, "cursor", ""), "?")
	}
	if nextCursor != "" {
		links.Next = path + "?" + queryWithParam(req.form, "cursor", nextCursor)
	}
	return links
}

// queryWithParam encodes the form values with one of them replaced; "" removes it.
func queryWithParam(form url.Values, name, value string) string {
	changed := url.Values{}
	for n, values := range form {
		if n != name && n != "ended" && n != "done" {
			changed[n] = values
		}
	}
	if value != "" {
		changed.Set(name, value)
	}
	return changed.Encode()
}
