package config

import (
	"fmt"
	"regexp"
	"strings"
)

// MarkdownReference returns the table of docs/configuration.md, in Markdown.
func MarkdownReference() string {
	var out strings.Builder
	out.WriteString("| setting | type | default | meaning |\n| --- | --- | --- | --- |\n")
	for _, s := range Settings() {
		value := ""
		if s.Default != "" {
			value = "`" + s.Default + "`"
		}
		help := s.fullHelp()
		if s.Secret {
			help += " Secret: file or environment only, there is no flag."
		}
		if s.Alias != "" {
			help += " Alias: `" + s.Alias + "`."
		}
		fmt.Fprintf(&out, "| `%s` | %s | %s | %s |\n", s.Key, s.value.kind, value, help)
	}
	return out.String()
}

// link matches a Markdown link. It captures the link text as $1 and the target file, relative to docs, as $2.
var link = regexp.MustCompile(`\[([^]]*)\]\(([^)#]*)[^)]*\)`)

func (s Setting) fullHelp() string {
	if s.DevDefault == "" {
		return s.Help
	}
	return s.Help + " Default in `hydrastore dev`: `" + s.DevDefault + "`."
}

// plainHelp returns the help of a flag: without Markdown, with links as file paths, and with the type and the default.
func plainHelp(s Setting) string {
	help := link.ReplaceAllString(s.fullHelp(), "$1 (docs/$2)") + " Type: " + s.value.kind + "."
	if s.Default != "" {
		help += " Default: " + s.Default + "."
	}
	return strings.ReplaceAll(help, "`", "")
}
