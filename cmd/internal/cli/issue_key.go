package cli

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// issueSessionKeyFlag is --issue-key[=POLICY], which creates a session that outlives the command and prints its key.
type issueSessionKeyFlag struct {
	requested bool
	policy    string // "" = the user's first policy
}

// Set implements pflag.Value.
func (f *issueSessionKeyFlag) Set(text string) error {
	f.policy = ""
	enabled, err := strconv.ParseBool(text)
	if err == nil {
		f.requested = enabled
		return nil
	}
	f.requested, f.policy = true, text
	return contract.ValidatePolicyName(text)
}

func (f *issueSessionKeyFlag) String() string { return f.policy }

// Type implements pflag.Value. Help shows a boolean flag without a value, which is the usual form of this one.
func (f *issueSessionKeyFlag) Type() string { return "bool" }

// explainPolicyError rewrites a policy error to say why no key was issued and how to fix it. It returns other errors
// unchanged.
func (f *issueSessionKeyFlag) explainPolicyError(user string, err error) error {
	var coded *session.Error
	if f.policy == "" || !errors.As(err, &coded) || coded.Field != "policy" {
		return err
	}
	text := fmt.Sprintf(
		"cannot issue a session key to %s: the user may not log in under policy %q. An admin can allow it with: hydrastore "+
			"user set %s --policy default,%s",
		user,
		f.policy,
		user,
		f.policy,
	)
	if coded.Code == session.CodeInvalid {
		text = fmt.Sprintf(
			"session keys are disabled: policy %q does not exist. An admin can enable them with userdata.maxsessionkeyage in "+
				"the configuration of a new cluster, or with: hydrastore policy set %s --create --preset flowtraq --idle-timeout "+
				"120s",
			f.policy,
			f.policy,
		)
	}
	return &hintSuppressingError{&session.Error{Code: session.CodeForbidden, Message: text}}
}
