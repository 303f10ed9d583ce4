package docs_test

import (
	"regexp"
	"strings"
)

// varying matches output that differs between runs. The first group captures IDs and keys, which later commands may
// use.
var varying = regexp.MustCompile(strings.Join([]string{
	`(\bhs_[\w-]{20,}|\b[a-z0-9]{26}\b|\b[0-9a-f]{32,64}\b|\bws:\w+:\d+:\w+|\bc0:[\w:]+|\b\w{25}\b)`,
	`\b[0-9a-f]{8}-[0-9a-f-]{27}\b|\b[0-9a-f]{16}-\w+`, // other ids
	`\b[0-9a-f]{8}-\d+(:\d+)+`,                             // event stream positions
	`\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?Z?)?`,    // times
	`\b(\d+(\.\d+)?(ns|µs|ms|s|m|h))+\b`,                   // durations
	`\b\d{5,}\b|\b(index|term) \d+`,                        // large numbers
	`\bleader( is)? node\d|\b(leader|follower)\b|\B- {2,}`, // roles, and columns that only followers have
	`…|\s+`,
}, "|"))

// outputMatcher maps the values that a page shows to the real ones.
type outputMatcher struct {
	got    map[string]string // id or key on the page → the real one
	output string            // of all commands
	served string            // of the running servers
}

// compare reports whether a command's output matches the page, and records the IDs and keys.
func (s *outputMatcher) compare(shown, real string, whole bool) bool {
	shown = strings.TrimSpace(s.fill(shown))
	var pattern strings.Builder
	var ids []string
	rest := 0
	for _, m := range varying.FindAllStringSubmatchIndex(shown, -1) {
		pattern.WriteString(regexp.QuoteMeta(shown[rest:m[0]]))
		rest = m[1]
		switch text := shown[m[0]:m[1]]; {
		case m[2] >= 0:
			ids = append(ids, text)
			pattern.WriteString(`([\w:-]+)`)
		case text == "…":
			pattern.WriteString(`(?:.*?)`)
		case text == "\n\n": // an event stream may send a heartbeat here
			pattern.WriteString(`\s*(?:: \S+\s+id: \S+\s+)*`)
		case strings.TrimSpace(text) == "" && strings.Contains(text, "\n"):
			pattern.WriteString(`\s*`)
		case strings.TrimSpace(text) == "":
			pattern.WriteString(`\s+`)
		default:
			pattern.WriteString(`[\w .:µ-]+?`)
		}
	}
	pattern.WriteString(regexp.QuoteMeta(shown[rest:]))
	expression := "(?s)" + pattern.String()
	if whole {
		expression = `(?s)^\s*` + pattern.String() + `\s*$`
	}
	found := regexp.MustCompile(expression).FindStringSubmatch(real)
	if found == nil {
		return false
	}
	for i, id := range ids {
		s.got[id] = found[i+1]
	}
	return true
}

// shortened matches a word that the page abbreviates with ….
var shortened = regexp.MustCompile(`[\w:/@.-]{3,}…[\w:/@.-]*`)

// fill replaces the values that the page shows with the real ones.
func (s *outputMatcher) fill(text string) string {
	for shown, got := range s.got {
		text = strings.ReplaceAll(text, shown, got)
	}
	return shortened.ReplaceAllStringFunc(text, func(word string) string {
		begin, end, _ := strings.Cut(word, "…")
		for shown, got := range s.got {
			if len(begin) >= 8 && end == "" && strings.HasPrefix(shown, begin) {
				return got
			}
		}
		full := regexp.MustCompile(regexp.QuoteMeta(begin) + `[\w-]+` + regexp.QuoteMeta(end)).FindString(s.output + s.served)
		if full == "" {
			return word
		}
		return full
	})
}
