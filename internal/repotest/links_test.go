package repotest_test

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^():#\s]*)(?:#([^()\s]+))?\)`) // relative links only
	docsPath     = regexp.MustCompile(`\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	heading      = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor  = regexp.MustCompile(`[^\w -]`)
)

// Links in Markdown must resolve, and so must the paths of pages that code, messages and scripts mention.
func TestDocs_LinksResolve(t *testing.T) {
	t.Parallel()
	files := textFiles(t)
	check := func(from, target, anchor string) {
		if _, err := os.Stat(inModule(target)); err != nil {
			t.Errorf("%s: %v", from, err)
		} else if anchor != "" && !hasAnchor(files[target], anchor) {
			t.Errorf("%s: %s has no heading #%s", from, target, anchor)
		}
	}
	for name, text := range files {
		if path.Ext(name) != ".md" {
			for _, m := range docsPath.FindAllStringSubmatch(text, -1) {
				check(name, m[1], m[2])
			}
			continue
		}
		for _, m := range markdownLink.FindAllStringSubmatch(text, -1) {
			if m[1] == "" {
				check(name, name, m[2])
			} else {
				check(name, path.Join(path.Dir(name), m[1]), m[2])
			}
		}
	}
}

// hasAnchor derives anchors from headings as GitHub does.
func hasAnchor(page, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}
