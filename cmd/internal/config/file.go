package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// MaxFileBytes is the maximum size of a configuration file.
const MaxFileBytes = 1 << 20

var (
	serviceLink = regexp.MustCompile(`_SERVICE_HOST$|_SERVICE_PORT(_\w+)?$|_PORT$|_PORT_\d+_(TCP|UDP)(_\w+)?$`)
	yamlLine    = regexp.MustCompile(`line (\d+): `)
)

// readFile adds the settings of the file to l.given.
func (l *loader) readFile() {
	text, err := readFileWithSizeLimit(l.in.File, MaxFileBytes)
	if err != nil {
		l.problems = append(l.problems, Problem{Source: SourceLocation{File: l.in.File}, Text: err.Error()})
		return
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var root, second yaml.Node
	var values any
	if err = decoder.Decode(&root); errors.Is(err, io.EOF) {
		return
	}
	if err == nil { // Decode resolves merge keys, and rejects duplicate keys and recursive or exploding anchors
		err = root.Decode(&values)
	}
	switch {
	case err != nil:
		l.problems = append(l.problems, yamlProblem(l.in.File, text, err))
	case !errors.Is(decoder.Decode(&second), io.EOF):
		l.addFileProblem("", &yaml.Node{}, "the file holds more than one YAML document; only one is read")
	default:
		l.readYAMLSection("", root.Content[0], values)
	}
}

// readFileWithSizeLimit reads a regular file of at most limit bytes. Its error text is worded to follow the file name
// in a message.
func readFileWithSizeLimit(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil, errors.New("cannot be read by this user: permission denied; chown it to the user that runs the node")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", errors.Unwrap(err))
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, limit+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot be read: %w", errors.Unwrap(err))
	case int64(len(text)) > limit:
		return nil, fmt.Errorf("is larger than %d bytes; is this the right file?", limit)
	}
	return text, nil
}

// yamlProblem converts "yaml: line 3: …" to a Problem with a line number.
func yamlProblem(path string, file []byte, err error) Problem {
	p := Problem{Source: SourceLocation{File: path}}
	if line := firstTabIndentedLine(file); line > 0 {
		p.Source.Line, p.Text = line, "this line is indented with a tab: YAML requires spaces"
		return p
	}
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	text = strings.TrimPrefix(text, "unmarshal errors:\n  ")
	if m := yamlLine.FindStringSubmatchIndex(text); m != nil {
		p.Source.Line, _ = strconv.Atoi(text[m[2]:m[3]])
		text = text[:m[0]] + text[m[1]:]
	}
	p.Text = "this is not valid YAML: " + strings.ReplaceAll(text, "\n", "; ") + yamlHint(text)
	return p
}

// firstTabIndentedLine returns the first line (from 1) that is indented with a tab, or 0.
func firstTabIndentedLine(file []byte) int {
	n := 0
	for line := range bytes.Lines(file) {
		n++
		if before := len(line) - len(bytes.TrimLeft(line, " \t")); bytes.IndexByte(line[:before], '\t') >= 0 {
			return n
		}
	}
	return 0
}

// yamlHint returns the usual remedy for a parser error.
func yamlHint(parserMessage string) string {
	for part, hint := range map[string]string{
		"mapping values are not allowed": "settings of one section begin in the same column, and a value with a colon and " +
			"a space needs quotes",
		"did not find expected key": "settings of one section begin in the same column",
		"unexpected end of stream":  "a quote or a bracket is not closed",
		"cannot start any token":    "put the value in quotes",
		"already defined":           "remove one of the two",
	} {
		if strings.Contains(parserMessage, part) {
			return ": " + hint
		}
	}
	return ""
}

// readYAMLSection reads the settings under the key prefix path ("" = the whole file). n is the section's YAML node,
// which supplies line numbers; values is its decoded content.
func (l *loader) readYAMLSection(path string, n *yaml.Node, values any) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	switch {
	case n.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			l.readYAMLEntry(path, n.Content[i], n.Content[i+1], values)
		}
	case n.Tag == "!!null": // an empty section
	case path == "":
		l.addFileProblem(path, n, "the file must hold sections such as api: and cluster:, each with settings")
	default:
		l.addFileProblem(path, n,
			"a section is needed here: its settings, each on a line of its own, indented, with a colon "+
				"and a space behind its name")
	}
}

func (l *loader) readYAMLEntry(path string, name, n *yaml.Node, values any) {
	key := strings.TrimPrefix(path+".", ".") + name.Value
	section, _ := asStringMap(values)
	switch known := slices.Contains(l.names, key); {
	case name.Tag == "!!merge":
		l.readYAMLSection(path, n, values)
	case known && strings.Contains(name.Value, "."):
		l.addFileProblem(key, name,
			"write it as a section: what is before the last dot, a colon, and the rest below it, indented")
	case known:
		l.given[key] = rawSetting{key, section[name.Value], SourceLocation{File: l.in.File, Line: name.Line}}
		l.recordLineNumbers(key, n)
	case name.Value != "" && len(l.settingNamesInSection(key)) > 0:
		l.readYAMLSection(key, n, section[name.Value])
	case path == "":
		l.addFileProblem(key, name, unknownNameMessage(key, slices.Concat(l.names, l.settingNamesInSection(""))))
	default:
		text := unknownNameMessage(key, l.names)
		if text == noSuchSetting {
			text += " (" + path + " has " + strings.Join(l.settingNamesInSection(path), ", ") + ")"
		}
		l.addFileProblem(key, name, text)
	}
}

// recordLineNumbers records the lines of nested fields, such as those of policies.
func (l *loader) recordLineNumbers(path string, n *yaml.Node) {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key := path + "." + n.Content[i].Value
		l.given[key] = rawSetting{source: SourceLocation{File: l.in.File, Line: n.Content[i].Line}}
		l.recordLineNumbers(key, n.Content[i+1])
	}
}

func (l *loader) addFileProblem(key string, n *yaml.Node, text string) {
	l.problems = append(l.problems, Problem{Source: SourceLocation{File: l.in.File, Line: n.Line}, Key: key, Text: text})
}

// settingNamesInSection returns the sorted names of the settings and subsections of a section ("" = the whole file).
func (l *loader) settingNamesInSection(section string) []string {
	var names []string
	for _, key := range l.names {
		if rest, below := strings.CutPrefix(key, section+"."); below || section == "" {
			name, _, _ := strings.Cut(rest, ".")
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
