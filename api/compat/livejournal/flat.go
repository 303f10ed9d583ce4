package livejournal

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
)

const expirePrefix = "expire_id_"

// serveFlatProtocol handles one request of the flat protocol.
func (h *handler) serveFlatProtocol(ctx context.Context, in *protocol.Request) (protocol.Response, error) {
	var body []byte
	if in.Method == http.MethodPost {
		body = in.Body
	}
	args, err := parseForm(body)
	if err != nil {
		return protocol.Response{}, err
	}
	r := &request{mode: args["mode"], args: selectArguments(args), call: in.Call, headers: in.Header}
	encode := args["responseenc"] == "urlenc"
	out, err := h.dispatchFlatProtocol(ctx, r, args)
	if err != nil {
		return protocol.Response{}, &errorWithRequest{err, r.mode, encode}
	}
	pairs := map[string]string{"success": "OK"}
	maps.Copy(pairs, out.strings)
	for name, n := range out.numbers {
		pairs[name] = strconv.FormatInt(n, 10)
	}
	return protocol.Response{
		Status: http.StatusOK, ContentType: "text/plain", Body: encodeFlatProtocolBody(pairs,
			encode), Header: out.httpHeader(),
		Operation: r.mode,
	}, nil
}

// dispatchFlatProtocol validates and dispatches a request in the same order as LiveJournal's servers.
func (h *handler) dispatchFlatProtocol(ctx context.Context, r *request, args map[string]string) (reply, error) {
	switch r.mode {
	case "":
		return reply{}, validationErrorFromText("No mode specified.")
	case modeChallenge:
		return h.dispatch(ctx, r)
	}
	var ok bool
	if r.user, ok = h.config.canonicalUserName(args["user"]); !ok {
		return reply{}, validationErrorFromText("No username sent.")
	}
	if !slices.Contains(supportedRequestModes(), r.mode) {
		return reply{}, validationErrorFromText("Unknown mode (" + r.mode + ")")
	}
	for name, value := range args {
		if id, found := strings.CutPrefix(name, expirePrefix); found && isPerlTrue(value) {
			r.ids = append(r.ids, id)
		}
	}
	out, err := h.dispatch(ctx, r)
	switch r.mode {
	case modeLogin: // the flat response omits these
		delete(out.strings, "username")
		delete(out.strings, "fullname")
	}
	return out, err
}

// parseForm parses a URL-encoded form. Like LiveJournal's servers, it keeps invalid escapes literally. It rejects
// duplicate names, because another parser might pick the other value.
func parseForm(body []byte) (map[string]string, error) {
	args := map[string]string{}
	for rest := string(body); rest != ""; {
		var pair string
		pair, rest, _ = strings.Cut(rest, "&")
		if pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		name, value = unescapeFormValue(name), unescapeFormValue(value)
		if _, twice := args[name]; twice {
			return nil, newValidationError(codeArguments, "an argument is given twice")
		}
		if len(args) == MaxArguments {
			return nil, newValidationError(codeTooMany, "")
		}
		args[name] = value
	}
	return args, nil
}

func unescapeFormValue(text string) string {
	if !strings.ContainsAny(text, "%+") {
		return text
	}
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '+':
			out = append(out, ' ')
		case c == '%' && i+2 < len(text) && isHex(text[i+1]) && isHex(text[i+2]):
			n, _ := strconv.ParseUint(text[i+1:i+3], 16, 8)
			out = append(out, byte(n))
			i += 2
		default:
			out = append(out, c)
		}
	}
	return string(out)
}

func isHex(c byte) bool {
	return ('0' <= c && c <= '9') || ('a' <= c && c <= 'f') || ('A' <= c && c <= 'F')
}

// flatProtocolErrorResponse renders an error in the flat protocol.
func flatProtocolErrorResponse(f protocol.Failure) protocol.Response {
	var a *errorWithRequest
	if !errors.As(f.Err, &a) {
		a = &errorWithRequest{}
	}
	pairs := map[string]string{"success": "FAIL", "errmsg": faultOf(f).text}
	return protocol.Response{
		Status:      httpStatus(f),
		ContentType: "text/plain",
		Body:        encodeFlatProtocolBody(pairs, a.urlEncode),
		Operation:   a.mode,
	}
}

// encodeFlatProtocolBody writes the pairs sorted by name: each name and value on its own line, or URL-encoded with a
// trailing "&".
func encodeFlatProtocolBody(pairs map[string]string, urlEncode bool) []byte {
	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		if urlEncode {
			out.WriteString(url.QueryEscape(name) + "=" + url.QueryEscape(pairs[name]) + "&")
		} else {
			out.WriteString(toSingleLine(name) + "\n" + toSingleLine(pairs[name]) + "\n")
		}
	}
	return []byte(out.String())
}

func toSingleLine(text string) string { return strings.NewReplacer("\r", "", "\n", "").Replace(text) }
