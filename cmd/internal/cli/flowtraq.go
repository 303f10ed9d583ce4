package cli

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// expandFlowTraqCompatFlags translates FlowTraq's -un, -up and -us options to long flags before parsing.
//
// -us takes a session key as its value. If a user or password is also given, it takes no value and requests a new key
// under the FlowTraq policy, printed on standard error. Arguments after "--" are not changed.
func expandFlowTraqCompatFlags(args []string) []string {
	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	flags := args[:end]
	asksForKey := slices.ContainsFunc(flags, isCredentialFlag)
	out := make([]string, 0, len(args))
	for i := 0; i < len(flags); i++ {
		long := ""
		switch flags[i] {
		case "-un":
			long = "--user"
		case "-up":
			long = "--password"
		case "-us":
			long = "--session-key"
		}
		switch {
		case long == "":
			out = append(out, flags[i])
		case long == "--session-key" && asksForKey:
			out = append(out, "--issue-key="+contract.PresetFlowTraq)
		case i+1 == len(flags):
			out = append(out, long) // the parser reports the missing value
		default:
			i++
			out = append(out, long+"="+flags[i]) // use --flag=value, so that the value may begin with a dash
		}
	}
	return append(out, args[end:]...)
}

// isCredentialFlag reports whether an argument is a user or password flag.
func isCredentialFlag(word string) bool {
	name, _, _ := strings.Cut(word, "=")
	return slices.Contains([]string{"-un", "-up", "--user", "--password", "--password-file"}, name)
}
