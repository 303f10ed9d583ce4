package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// oidcIssuersParser accepts a list of OpenID Connect providers.
func oidcIssuersParser() valueParser[[]idp.Issuer] {
	return valueParser[[]idp.Issuer]{"providers", func(raw any) (all []idp.Issuer, _ error) {
		items, ok := raw.([]any)
		if s, isString := raw.(string); isString { // from a variable or a flag
			ok = yaml.Unmarshal([]byte(s), &items) == nil
		}
		if !ok {
			return nil, valueError{"a list is needed here, of sections with issuer and client_id;", raw}
		}
		if len(items) > idp.MaxIssuers {
			return nil, fmt.Errorf("there are at most %d, these are %d", idp.MaxIssuers, len(items))
		}
		for n, item := range items {
			i, err := parseIssuer(item)
			if err != nil {
				return nil, fmt.Errorf("number %d: %w", n+1, err)
			}
			if slices.Contains(all, i) {
				return nil, fmt.Errorf("number %d is there twice", n+1)
			}
			hasSameName := func(other idp.Issuer) bool { return other.Login != nil && other.Login.Name == i.Login.Name }
			if i.Login != nil && slices.ContainsFunc(all, hasSameName) {
				return nil, fmt.Errorf("number %d: the name %s is there twice", n+1, i.Login.Name)
			}
			if hasBareNames(i) && slices.ContainsFunc(all, hasBareNames) {
				return nil, fmt.Errorf("number %d: bare_names: only one provider can be the source of bare names", n+1)
			}
			all = append(all, i)
		}
		return all, nil
	}}
}

func hasBareNames(i idp.Issuer) bool { return i.Login != nil && i.Login.BareNames }

func parseIssuer(raw any) (i idp.Issuer, _ error) {
	values, ok := asStringMap(raw)
	if !ok {
		return i, valueError{"issuer and client_id are needed here,", raw}
	}
	fields := map[string]settingBinding{
		"issuer": stringParser().bindTo(&i.URL), "client_id": stringParser().bindTo(&i.ClientID),
		"realm": stringParser().bindTo(&i.Realm),
	}
	login := idp.DefaultLoginConfig()
	presetField := enumParser(idp.PresetNames()...).bindFunc(func(name string) (err error) {
		login, err = idp.PresetLoginConfig(name)
		i.Login = &login
		return err
	})
	if name, found := values["preset"]; found { // first, because the other fields override it
		if _, err := presetField.set(name); err != nil {
			return i, fmt.Errorf("preset: %w", err)
		}
	}
	loginFields := oidcLoginFields(&login)
	loginFields["preset"] = stringParser().bindTo(&login.Preset)
	maps.Copy(fields, loginFields)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if _, isLoginField := loginFields[name]; isLoginField {
			i.Login = &login
		}
		if err := setSectionField(fields, name, values[name]); err != nil {
			return i, fmt.Errorf("%s: %w", name, err)
		}
	}
	return i, i.Validate()
}

// oidcLoginFields returns the fields of an issuer that configure logins through it.
func oidcLoginFields(c *idp.LoginConfig) map[string]settingBinding {
	return map[string]settingBinding{
		"name":                         stringParser().bindTo(&c.Name),
		"title":                        stringParser().bindTo(&c.Title),
		"bare_names":                   boolParser().bindTo(&c.BareNames),
		"policy":                       stringParser().withValidation(contract.ValidatePolicyName).bindTo(&c.Policy),
		"client_secret_file":           bindClientSecret(func(secret func() string) { c.ClientSecret = secret }),
		"previous_client_secret_files": bindPreviousClientSecrets(c),

		"allow_all_users": boolParser().bindTo(&c.AllowAllUsers),
		"allowed_groups":  stringListParser().bindTo(&c.AllowedGroups),
		"allowed_domains": stringListParser().bindTo(&c.AllowedDomains),
		"allowed_users":   stringListParser().bindTo(&c.AllowedUsers),
		"site_groups":     stringListParser().bindTo(&c.SiteGroups),
		"group_roles":     bindRoleMapping(&c.GroupRoles),
		"user_roles":      bindRoleMapping(&c.UserRoles),

		"scopes":                   stringListParser().bindTo(&c.Scopes),
		"authorization_parameters": bindParameters(&c.AuthorizationParameters),
		"reauthentication_prompt":  stringParser().bindTo(&c.ReauthenticationPrompt),
		"user_claim":               stringParser().bindTo(&c.UserClaim),
		"groups_claim":             stringParser().bindTo(&c.GroupsClaim),
		"domain_claim":             stringParser().bindTo(&c.DomainClaim),
		"email_verified_claim":     stringParser().bindTo(&c.EmailVerifiedClaim),
		"trust_email":              boolParser().bindTo(&c.TrustEmail),
		"auth_time":                enumParser(idp.AuthTimeClaim, idp.AuthTimeCallback).bindTo(&c.AuthTime),
		"second_factor_amr":        stringListParser().bindTo(&c.SecondFactorAMR),
		"refresh_token_per_user":   boolParser().bindTo(&c.RefreshTokenPerUser),
		"end_session":              boolParser().bindTo(&c.EndSession),
		"revoke_token":             boolParser().bindTo(&c.RevokeToken),
	}
}

func bindClientSecret(store func(secret func() string)) settingBinding {
	return bindFileContent(maxPasswordFile, func(content string) error {
		store(func() string { return strings.TrimSpace(content) })
		return nil
	})
}

func bindPreviousClientSecrets(c *idp.LoginConfig) settingBinding {
	file := bindClientSecret(func(secret func() string) {
		c.PreviousClientSecrets = append(c.PreviousClientSecrets, secret)
	})
	return stringListParser().bindFunc(func(paths []string) error {
		for _, path := range paths {
			if _, err := file.set(path); err != nil {
				return err
			}
		}
		return nil
	})
}

// bindRoleMapping binds a list of NAME=ROLE.
func bindRoleMapping(target *map[string][]session.Role) settingBinding {
	pairs := groupMappingParser("ROLE", func(name, role string) [2]string { return [2]string{name, role} })
	return pairs.bindFunc(func(all [][2]string) error {
		roles := map[string][]session.Role{}
		for _, pair := range all {
			roles[pair[0]] = append(roles[pair[0]], session.Role(pair[1]))
		}
		*target = roles
		return nil
	})
}

// bindParameters binds a section of strings. They are added to those in target, and an empty one removes its name.
func bindParameters(target *map[string]string) settingBinding {
	return valueParser[map[string]string]{"section", func(raw any) (map[string]string, error) {
		values, ok := asStringMap(raw)
		if !ok {
			return nil, valueError{"a section of names and values is needed here,", raw}
		}
		parameters := map[string]string{}
		maps.Copy(parameters, *target)
		for name, value := range values {
			text, err := stringParser().parse(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			parameters[name] = text
		}
		maps.DeleteFunc(parameters, func(_, value string) bool { return value == "" })
		return parameters, nil
	}}.bindTo(target)
}

func (l *loader) oidcSettings() []Setting {
	c := &l.config.OIDC
	return []Setting{
		{Key: "oidc.issuers", value: oidcIssuersParser().bindTo(&c.Issuers),
			Help: "OpenID Connect providers through which users [log in](openid-connect.md#settings), or that only " +
				"[log them out](applications.md#back-channel-logout). Each item has `issuer`, `client_id` and the fields " +
				"of those pages; one YAML or JSON string in a variable or flag. Must be the same on all nodes."},
		{Key: "oidc.ca_file", requires: "oidc.issuers", value: bindCAFile(&c.TLS.RootCAs),
			Help: "PEM certificates of the CAs that sign the providers' certificates. Default: the system's CAs."},
		{Key: "oidc.timeout", Default: "12s", requires: "oidc.issuers",
			value: durationRangeParser(100*time.Millisecond, 25*time.Second).bindTo(&c.Timeout),
			Help:  "Time that a user waits for a provider, in all requests of a login. Keep it below the proxy's timeout."},
		{Key: "oidc.refresh_timeout", Default: "1m", requires: "oidc.issuers",
			value: durationRangeParser(time.Second, 5*time.Minute).bindTo(&c.RefreshTimeout),
			Help:  "Time that one request of a revalidation may take. A timeout can lose the session's refresh token."},
		{Key: "oidc.revalidation_interval", Default: "5m", requires: "oidc.issuers",
			value: durationRangeParser(time.Second, 24*time.Hour).bindTo(&c.RevalidationInterval),
			Help:  "How often a provider is asked to [confirm](openid-connect.md#revalidation) each of its sessions."},
		{Key: "oidc.max_outage", Default: "4h", requires: "oidc.issuers",
			value: durationRangeParser(time.Minute, 30*24*time.Hour).bindTo(&c.MaxOutage),
			Help: "Longest time that a session lasts without a confirmation. Sessions end at random times in its second " +
				"half. At least four times `oidc.revalidation_interval`."},
	}
}

// validateOIDC checks that a session survives one failed revalidation, even if it ends after half of oidc.max_outage.
// It also rejects a second source of bare names: the cluster does not know a directory's users before they log in.
func (l *loader) validateOIDC() {
	name := l.config.API.Pages.LoginProvider
	isLoginProvider := func(i idp.Issuer) bool { return i.Login != nil && i.Login.Name == name }
	if name != "" && !slices.ContainsFunc(l.config.OIDC.Issuers, isLoginProvider) {
		l.addProblem("api.pages.login_provider", "no provider in oidc.issuers has the name %q", name)
	}
	if len(l.config.Directories) > 0 && slices.ContainsFunc(l.config.OIDC.Issuers, hasBareNames) {
		l.addProblem("oidc.issuers", "bare_names would let a provider's user take the name of a directory's user; "+
			"remove it, or the directory")
	}
	if c := l.config.OIDC; c.MaxOutage < 4*c.RevalidationInterval {
		l.addProblem("oidc.max_outage", "%v must be at least four times oidc.revalidation_interval (%v)", c.MaxOutage,
			c.RevalidationInterval)
	}
}
