package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const (
	helpWidth     = 120
	minUsageWidth = 50 // of flag descriptions next to long names
)

// enableHelpLineWrapping makes --help wrap flag descriptions. A template would make the binary 50% larger, because the
// linker then keeps every method.
func enableHelpLineWrapping(root *cobra.Command) {
	show := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		names := 0
		c.Flags().VisitAll(func(f *pflag.Flag) { names = max(names, len(f.Name)+len(f.Value.Type())+len("  -x, --   ")) })
		c.Flags().VisitAll(func(f *pflag.Flag) { f.Usage = wrapText(f.Usage, max(minUsageWidth, helpWidth-names)) })
		show(c, args)
	})
}

// wrapText breaks text at spaces into lines of at most width bytes, where possible.
func wrapText(text string, width int) string {
	var b strings.Builder
	column := 0
	for _, word := range strings.Fields(text) {
		switch {
		case column == 0:
		case column+1+len(word) > width:
			b.WriteByte('\n')
			column = 0
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += len(word)
	}
	return b.String()
}
