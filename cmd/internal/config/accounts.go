package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxDeclaredKeys bounds the keys of one declared account, and its revoked keys.
	maxDeclaredKeys = 64
	// maxAccountKeysFileBytes has space for maxDeclaredKeys keys.
	maxAccountKeysFileBytes = 8 << 10
	// weakKeyRepeatChars is the length of a repeated substring that marks a key as not random. A random key of 64 hex
	// digits has one with a probability below 53²/2 / 16¹² = 5e-12.
	weakKeyRepeatChars = 12
)

// accountFieldBinder returns the fields that are specific to one kind of account, bound to a.
type accountFieldBinder func(a *node.DeclaredAccount) map[string]settingBinding

func (l *loader) accountSettings() []Setting {
	return []Setting{
		{Key: "applications", value: l.bindAccounts("applications", applicationFields),
			Help: "[Declared applications](declared-accounts.md) and the files with their keys, by name; one YAML or JSON " +
				"string in a variable or flag."},
		{Key: "api_keys", value: l.bindAccounts("api_keys", apiKeyFields),
			Help: "[Declared accounts](declared-accounts.md) for the REST API, with a role and a file with their keys, by " +
				"name; one YAML or JSON string in a variable or flag."},
	}
}

// applicationFields has the names of the flags of `hydrastore app add`.
func applicationFields(account *node.DeclaredAccount) map[string]settingBinding {
	a := &session.Application{Name: account.Name}
	account.Application, account.Role = a, session.RoleService
	return map[string]settingBinding{
		"framework": stringParser().bindTo(&a.Framework), "user_field": stringParser().bindTo(&a.UserField),
		"policy": stringParser().bindTo(&a.Policy), "realm": stringParser().bindTo(&a.Realm),
		"session_patterns": stringListParser().bindTo(&a.SessionPatterns),
		"max_memory":       sizeRangeParser[int64](contract.MinQuotaBytes, contract.MaxQuotaBytes).bindTo(&a.MaxMemoryBytes),
		"eviction":         stringParser().bindTo((*string)(&a.Eviction)),
		"scripts":          bindInvertedBool(&a.ScriptsDisabled),
		"profile_file": bindFileContent(contract.MaxProfileBytes, func(source string) error {
			a.Profile = source
			return nil
		}),
	}
}

func apiKeyFields(a *node.DeclaredAccount) map[string]settingBinding {
	roles := enumParser(
		string(session.RoleService), string(session.RoleReadOnly), string(session.RoleHelpDesk), string(session.RoleBackup))
	return map[string]settingBinding{
		"role": roles.bindTo((*string)(&a.Role)), "policies": stringListParser().bindTo(&a.Policies),
		"sites": stringListParser().bindTo(&a.Sites),
	}
}

// bindAccounts binds a mapping of account names to fields to Config.Accounts.
func (l *loader) bindAccounts(setting string, bindFields accountFieldBinder) settingBinding {
	return settingBinding{"accounts", func(raw any) (any, error) {
		accounts, ok := asStringMap(raw)
		if s, isString := raw.(string); isString { // from a variable or a flag
			ok = yaml.Unmarshal([]byte(s), &accounts) == nil
		}
		if !ok {
			return nil, errors.New("accounts by name are needed here")
		}
		if len(accounts) > contract.MaxApplications {
			return nil, fmt.Errorf("there are at most %d, these are %d", contract.MaxApplications, len(accounts))
		}
		for _, name := range slices.Sorted(maps.Keys(accounts)) {
			l.parseAccount(setting+"."+name, accounts[name], bindFields)
		}
		return accounts, nil
	}}
}

// parseAccount adds the account at key, such as applications.shop, and reports problems at the line of each field.
func (l *loader) parseAccount(key string, raw any, bindFields accountFieldBinder) {
	_, name, _ := strings.Cut(key, ".")
	var a node.DeclaredAccount
	var err error
	before := len(l.problems)
	a.Name, err = username.Fold(name)
	l.addError(key, err)
	fields := bindFields(&a)
	fields["revoked_keys"] = listParser(session.ParseID).bindTo(&a.RevokedKeys)
	fields["keys_file"] = stringParser().bindFunc(func(path string) (err error) {
		l.accountKeyFiles[key+".keys_file"] = path
		a.Keys, err = readAccountKeys(path)
		return err
	})
	values, _ := asStringMap(raw) // any other value lacks the required fields
	for _, field := range slices.Sorted(maps.Keys(values)) {
		l.addError(key+"."+field, setSectionField(fields, field, values[field]))
	}
	if len(l.problems) == before {
		l.addError(key, normalizeAccount(&a))
	}
	l.config.Accounts = append(l.config.Accounts, a)
}

// normalizeAccount validates the rules that involve several fields, and applies an application's defaults.
func normalizeAccount(a *node.DeclaredAccount) (err error) {
	switch {
	case len(a.Keys) == 0:
		return errors.New("keys_file is required, with at least one key")
	case max(len(a.Keys), len(a.RevokedKeys)) > maxDeclaredKeys:
		return fmt.Errorf("an account has at most %d keys and %[1]d revoked keys", maxDeclaredKeys)
	case a.Role == "":
		return errors.New("role is required")
	}
	if a.Application == nil {
		a.Sites, err = contract.NormalizeSites(a.Sites)
	} else if *a.Application, err = contract.NormalizeApplication(*a.Application); err == nil {
		_, err = kv.CompileProfile(*a.Application)
	}
	if e, ok := errors.AsType[*session.Error](err); ok {
		return fmt.Errorf("%s: %s", e.Field, e.Message)
	}
	return err
}

// readAccountKeys returns the hashes of the keys in a file, which has one per line. Errors contain neither the file's
// content nor, if it is a key pasted by mistake, its path.
func readAccountKeys(path string) (hashes []session.KeyHash, _ error) {
	if _, err := session.ParseKey(path); err == nil {
		return nil, errors.New("the path of a file is needed here, not a key")
	}
	content, err := readFileWithSizeLimit(path, maxAccountKeysFileBytes)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	for i, text := range strings.Fields(string(content)) {
		key, err := session.ParseKey(text)
		if err != nil || key.Format() != session.KeyHex64 || hasLongRepeat(text) {
			return nil, fmt.Errorf("key %d in %s is not 64 random lower-case hex digits: generate one with "+
				"openssl rand -hex 32", i+1, path)
		}
		hashes = append(hashes, key.Hash())
	}
	return hashes, nil
}

// hasLongRepeat reports whether a substring of weakKeyRepeatChars occurs twice, as in typed or padded keys.
func hasLongRepeat(text string) bool {
	for i := 0; i+weakKeyRepeatChars < len(text); i++ {
		if strings.Contains(text[i+1:], text[i:i+weakKeyRepeatChars]) {
			return true
		}
	}
	return false
}

// validateAccounts rejects a name or key that two declared accounts share.
func (l *loader) validateAccounts() {
	names, owners := map[string]bool{}, map[session.KeyHash]string{}
	for _, a := range l.config.Accounts {
		setting := "api_keys"
		if a.Application != nil {
			setting = "applications"
		}
		if names[a.Name] {
			l.addProblem(setting, "the account %s is declared twice", a.Name)
		}
		names[a.Name] = true
		for _, hash := range a.Keys {
			if owner, taken := owners[hash]; taken {
				l.addProblem(setting, "a key of %s is also declared for %s: each key may occur once", a.Name, owner)
			}
			owners[hash] = a.Name
		}
	}
}
