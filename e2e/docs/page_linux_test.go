package docs_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// block is one code block of a page.
type block struct {
	line     int    // where it begins
	language string // "" = not declared
	text     string
	file     string // name to save it under; "" = not saved
	notRun   string // the reason; "" = it can run
	runBy    string // the file of another test that runs it, or ""
	stop     bool   // stop all servers
	hidden   bool   // a setup step in a comment
}

var (
	fence  = regexp.MustCompile("^( *)```(.*)$")
	marker = regexp.MustCompile(`^ *<!-- not run: (.+) -->$`)
	other  = regexp.MustCompile(`^ *<!-- run by: (.+) -->$`)
	first  = regexp.MustCompile(`^ *<!-- run first: (.+) -->$`)
	stop   = regexp.MustCompile(`^ *<!-- stop all servers -->$`)
	named  = regexp.MustCompile("`([\\w.-]+\\.\\w+)`:$")
)

// readPage finds the blocks of a page.
func readPage(t *testing.T, path string) (all []block) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, indent, open := "", "", false // the last prose line, and the current block
	for i, line := range strings.Split(string(text), "\n") {
		found := fence.FindStringSubmatch(line)
		switch {
		case open && found != nil:
			open, before = false, ""
		case open:
			b := &all[len(all)-1]
			b.text += strings.TrimPrefix(line, indent) + "\n"
		case found != nil:
			b := block{line: i + 1, language: found[2]}
			if m := marker.FindStringSubmatch(before); m != nil {
				b.notRun = m[1]
			}
			if m := other.FindStringSubmatch(before); m != nil {
				b.runBy = m[1]
			}
			if m := named.FindStringSubmatch(before); m != nil {
				b.file = m[1]
			}
			all, indent, open = append(all, b), found[1], true
		case strings.TrimSpace(line) != "":
			before = line
			if m := first.FindStringSubmatch(line); m != nil {
				all = append(all, block{line: i + 1, language: "sh", text: m[1] + "\n", hidden: true})
			}
			if stop.MatchString(line) {
				all = append(all, block{line: i + 1, stop: true})
			}
		}
	}
	return all
}

// step is a command and its expected output.
type step struct{ command, output string }

// steps splits a block into steps.
func (b block) steps() (all []step) {
	prompt := b.language == "console"
	lines := strings.SplitAfter(b.text, "\n")
	for i := 0; i < len(lines); i++ {
		command, typed := strings.CutPrefix(lines[i], "$ ")
		if prompt && !typed {
			if len(all) == 0 {
				all = append(all, step{})
			}
			all[len(all)-1].output += lines[i]
			continue
		}
		for i+1 < len(lines) && !complete(command) {
			i++
			command += lines[i]
		}
		if strings.TrimSpace(command) != "" {
			all = append(all, step{command: command})
		}
	}
	return all
}

// complete reports whether a shell would run command without waiting for another line.
func complete(command string) bool {
	if strings.HasSuffix(command, "\\\n") {
		return false
	}
	check := exec.Command("bash", "-n")
	check.Stdin = strings.NewReader(command)
	output, err := check.CombinedOutput()
	return err == nil && len(output) == 0
}
