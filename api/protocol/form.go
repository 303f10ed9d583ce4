package protocol

import (
	"net/url"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// maxFormFields bounds the memory of a parsed form, which a request keeps while it waits. A field of three bytes needs
// about a hundred.
const maxFormFields = 128

// ParseForm parses a URL's query, or a body of the type application/x-www-form-urlencoded. It returns
// session.CodeInvalid and no fields if the text is malformed or has more than 128 of them.
func ParseForm(text string) (url.Values, error) {
	if strings.Count(text, "&") >= maxFormFields {
		return url.Values{}, session.Invalid("", "the form or query has more than %d fields", maxFormFields)
	}
	form, err := url.ParseQuery(text)
	if err != nil {
		return url.Values{}, session.Invalid("", "the form or query is malformed")
	}
	return form, nil
}
