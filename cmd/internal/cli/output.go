package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/spf13/cobra"
)

// table is human-readable output. Without a header it is a list of names and values.
type table struct {
	header []string
	rows   [][]string
	footer string // optional line below the rows
}

func (t *table) addRow(cells ...string) { t.rows = append(t.rows, cells) }

// write prints the table with aligned columns. Cells are untrusted: control characters are replaced so that a user
// agent string cannot manipulate the terminal.
func (t *table) write(w io.Writer) error {
	var out bytes.Buffer
	tabs := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	if len(t.header) > 0 {
		fmt.Fprintln(tabs, strings.ToUpper(strings.Join(t.header, "\t")))
	}
	for _, row := range t.rows {
		for i, cell := range row {
			if i > 0 {
				fmt.Fprint(tabs, "\t")
			}
			fmt.Fprint(tabs, sanitizeForTerminal(cell))
		}
		fmt.Fprintln(tabs)
	}
	if err := tabs.Flush(); err != nil {
		return err
	}
	for line := range strings.Lines(out.String()) {
		if _, err := fmt.Fprintln(w, strings.TrimRight(line, " \n")); err != nil {
			return err
		}
	}
	if t.footer != "" {
		if _, err := fmt.Fprintln(w, t.footer); err != nil {
			return err
		}
	}
	return nil
}

func sanitizeForTerminal(s string) string {
	if s == "" {
		return "-"
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '\uFFFD'
		}
		return r
	}, s)
}

// join is strings.Join for named string types.
func join[S ~string](items []S, separator string) string {
	return strings.Join(toStrings(items), separator)
}

func toStrings[S ~string](items []S) []string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = string(item)
	}
	return texts
}

// writeJSON writes one indented document.
func writeJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// formatTime formats a time for tables, in UTC with second precision.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

// formatDuration formats a duration for tables: 1h30m, not 1h30m0s.
func formatDuration(d time.Duration) string {
	if d == 0 {
		return "none"
	}
	text := d.Round(time.Millisecond).String()
	text = strings.TrimSuffix(text, "0s")
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	if text == "" || strings.HasSuffix(text, ".") || !strings.ContainsAny(text[len(text)-1:], "hms") {
		return d.Round(time.Millisecond).String()
	}
	return text
}

// writeCompactJSON writes one line of JSON without a trailing newline.
func writeCompactJSON(w io.Writer, value any) error {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return err
	}
	_, err := w.Write(bytes.TrimSuffix(out.Bytes(), []byte("\n")))
	return err
}

// outputFlag is -o json|table.
type outputFlag struct{ format string }

func (o *outputFlag) register(c *cobra.Command) {
	o.format = "table"
	c.Flags().VarP(newEnumFlag(&o.format, "json", "table"), "output", "o", "output `format`: table or json")
}

// print writes value as JSON, or the table that toTable returns.
func (o *outputFlag) print(w io.Writer, value any, toTable func() *table) error {
	if o.format == "json" {
		return writeJSON(w, value)
	}
	return toTable().write(w)
}
