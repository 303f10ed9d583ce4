package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const (
	helpWidth     = 120
	minUsageWidth = 50 // of flag descriptions next to long names
)

// formatHelp makes --help wrap flag descriptions, and print the connection flags in their own section. A template would
// make the binary 50% larger, because the linker then keeps every method.
func (p *Program) formatHelp(root *cobra.Command) {
	show := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		var section string
		if connection := p.connections[c]; connection != nil {
			wrapUsages(connection.set)
			section = "\nConnection flags (see `hydrastore help connection`):\n" + connection.set.FlagUsages()
			connection.set.VisitAll(func(f *pflag.Flag) { f.Hidden = true })
		}
		wrapUsages(c.Flags())
		show(c, args)
		fmt.Fprint(c.OutOrStdout(), section)
	})
}

// wrapUsages wraps the descriptions of the visible flags, so that they fit beside the longest name.
func wrapUsages(flags *pflag.FlagSet) {
	column := 0
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			placeholder, _ := pflag.UnquoteUsage(f)
			column = max(column, len("  -x, --"+f.Name+" "+placeholder+"   "))
		}
	})
	flags.VisitAll(func(f *pflag.Flag) { f.Usage = wrapText(f.Usage, max(minUsageWidth, helpWidth-column)) })
}

// connectionHelpTopic is the page of `hydrastore help connection`.
func connectionHelpTopic() *cobra.Command {
	return &cobra.Command{
		Use: "connection", Short: "How client commands find the cluster and log in",
		Long: `Usually you log in once. Later commands use the saved address, CA file and session key:

  hydrastore login admin --address https://node1:8700 --ca-file ca.pem
  hydrastore session list

A command connects to the first of these that is set:

  1. --socket or --address
  2. HYDRASTORE_SOCKET
  3. HYDRASTORE_ADDRESS
  4. the addresses that hydrastore login has saved
  5. ` + defaultAddress + `

Addresses are separated by commas and tried in turn. Each is https://HOST:PORT, or HOST:PORT on this machine. --ca-file
defaults to HYDRASTORE_CA_FILE. The saved CA file applies only to the saved addresses, so --address and
HYDRASTORE_ADDRESS need their own.

A node's socket gives the operator's rights without a login. Otherwise a command uses the first of these:

  1. --session-key or --user
  2. HYDRASTORE_SESSION_KEY
  3. HYDRASTORE_USER
  4. the key that hydrastore login has saved

A user's password comes from --password, --password-file, HYDRASTORE_PASSWORD or a prompt. The session ends with the
command, unless --issue-key keeps it and prints its key on standard error.

FlowTraq's options work with every client command:

  -un USER       --user USER
  -up PASSWORD   --password PASSWORD
  -us KEY        --session-key KEY
  -us            --issue-key=flowtraq, if the command line also has a user or a password`,
	}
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
