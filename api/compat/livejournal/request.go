package livejournal

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// MaxArguments limits the arguments of a flat request and the values of an XML-RPC call.
const MaxArguments = 2000

// request is the common representation of flat and XML-RPC requests.
type request struct {
	mode    string
	args    arguments
	ids     []string // sessions to expire, as sent
	user    string   // canonical
	call    contract.Call
	headers http.Header
}

// arguments are the arguments that the operations use. A request keeps no others, because it may have to wait, and a
// map of MaxArguments short ones has many times the size of its body.
type arguments struct {
	authMethod, password        string
	passwordMD5                 string
	hasPasswordMD5              bool
	authChallenge, authResponse string

	longExpiration, bindAddress, expireAll bool
}

func selectArguments(all map[string]string) arguments {
	sum, hasSum := all["hpassword"]
	return arguments{
		authMethod: all["auth_method"], password: all["password"], passwordMD5: sum, hasPasswordMD5: hasSum,
		authChallenge: all["auth_challenge"], authResponse: all["auth_response"],
		longExpiration: all["expiration"] == "long", expireAll: isPerlTrue(all["expireall"]),
		// ipfixed is documented, but LiveJournal's servers read bindtoip
		bindAddress: isPerlTrue(all["ipfixed"]) || isPerlTrue(all["bindtoip"]),
	}
}

// isPerlTrue evaluates an argument as Perl does: absent, empty and "0" are false.
func isPerlTrue(text string) bool { return text != "" && text != "0" }

var userName = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// canonicalUserName trims and folds a name as LiveJournal does. It returns false if the name is invalid.
func (c Config) canonicalUserName(name string) (string, bool) {
	name = strings.Trim(name, " \t\r\n\v\f")
	if len(name) > c.MaxUserName || !userName.MatchString(name) {
		return "", false
	}
	return strings.ReplaceAll(strings.ToLower(name), "-", "_"), true
}

// reply is the common representation of responses. Only XML-RPC distinguishes strings from numbers.
type reply struct {
	strings map[string]string
	numbers map[string]int64
	lists   []string // names of list fields about journal content, which are always sent empty
	cookies []string // cookies to clear
}

// httpHeader returns the reply's HTTP headers.
func (r reply) httpHeader() http.Header {
	if len(r.cookies) == 0 {
		return nil
	}
	h := http.Header{}
	for _, name := range r.cookies {
		h.Add("Set-Cookie", (&http.Cookie{Name: name, Path: "/", MaxAge: -1, HttpOnly: true}).String())
	}
	return h
}
