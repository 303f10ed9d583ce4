package redis

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func configCommands() []commandSpec {
	return []commandSpec{
		{name: "config", arity: -2},
		{name: "config|get", arity: -3, flags: buildsReport, prepare: keyspaceCommandsForConfigGet, run: (*conn).configGet},
		{name: "config|set", arity: -4, flags: hasCredentials, prepare: keyspaceCommandsForConfigSet, run: (*conn).configSet},
	}
}

// settingPattern is an argument of CONFIG GET. As in Redis, only one with a wildcard is a glob pattern.
type settingPattern struct {
	text, lower string
	isGlob      bool
}

func parseSettingPatterns(args []string) []settingPattern {
	patterns := make([]settingPattern, len(args))
	for i, arg := range args {
		patterns[i] = settingPattern{text: arg, lower: resp.Lower(arg), isGlob: strings.ContainsAny(arg, "*?[")}
	}
	return patterns
}

// mayMatch is true for every name that the pattern matches. It takes linear time.
func (p settingPattern) mayMatch(name string) bool {
	if !p.isGlob {
		return p.lower == name
	}
	literal := p.lower[:strings.IndexAny(p.lower, `*?[\`)]
	return strings.HasPrefix(name, literal)
}

// matchSetting returns the name under which CONFIG GET lists a setting. Redis keeps the client's spelling of a name.
func matchSetting(patterns []settingPattern, name string) (listedName string, ok bool) {
	for _, p := range patterns {
		if p.isGlob && keyspace.Match(p.lower, name) {
			return name, true
		}
		if p.lower == name {
			return p.text, true
		}
	}
	return "", false
}

// checkSettingPatterns applies the limit of one pattern to all of them together, because each meets every setting.
func checkSettingPatterns(patterns []string) error {
	bytes := 0
	for _, p := range patterns {
		bytes += 1 + len(p)
	}
	if bytes > 1+keyspace.MaxPatternBytes {
		return keyspace.ErrPatternTooLarge
	}
	return nil
}

// keyspaceCommandsForConfigGet does no glob matching, because it runs outside the application's slots.
func keyspaceCommandsForConfigGet(args []string) []contract.Command {
	mayMatch := func(p settingPattern) bool { return p.mayMatch(keyspace.NotifySetting) }
	if checkSettingPatterns(args) != nil || !slices.ContainsFunc(parseSettingPatterns(args), mayMatch) {
		return nil
	}
	return []contract.Command{systemDBCommand("get", keyspace.NotifySetting)}
}

// configGet implements CONFIG GET for the Redis settings that have an equivalent in Hydrastore.
func (c *conn) configGet(r request) (keyspace.Reply, error) {
	if err := checkSettingPatterns(r.args); err != nil {
		c.reportTooLarge(r)
		return keyspace.Reply{}, err
	}
	app, config := c.keyspace.Application(), &c.server.config
	patterns := parseSettingPatterns(r.args)
	var pairs []string
	for _, setting := range []struct {
		name  string
		value any
	}{
		{"cluster-enabled", "no"}, {"databases", keyspace.Databases}, {"latency-monitor-threshold", 0},
		{"latency-tracking", "no"}, {"maxclients", config.MaxConnections}, {"maxmemory", app.Usage.QuotaBytes},
		{"maxmemory-policy", maxmemoryPolicy(app)},
		{"slowlog-log-slower-than", config.SlowCommand.Microseconds()}, {"slowlog-max-len", maxSlowLogEntries},
		{"timeout", int64(config.IdleTimeout.Seconds())},
	} {
		if name, ok := matchSetting(patterns, setting.name); ok {
			pairs = append(pairs, name, fmt.Sprint(setting.value))
		}
	}
	if name, ok := matchSetting(patterns, keyspace.NotifySetting); ok && len(r.prepared) > 0 {
		pairs = append(pairs, name, r.prepared[0].Str)
	}
	return keyspace.Map(bulkReplies(pairs...)...), nil
}

func keyspaceCommandsForConfigSet(args []string) []contract.Command {
	switch classes, err := parseConfigSet(args); {
	case err != nil:
		return nil
	case classes == "":
		return []contract.Command{systemDBCommand("del", keyspace.NotifySetting)}
	default:
		return []contract.Command{systemDBCommand("set", keyspace.NotifySetting, classes)}
	}
}

func (c *conn) configSet(r request) (keyspace.Reply, error) {
	_, err := parseConfigSet(r.args)
	if errors.Is(err, errSettingTooLarge) {
		c.reportTooLarge(r)
	}
	return keyspace.OK(), err
}

const (
	// maxSettingBytes is far more than all event classes. The value is parsed outside the application's slots.
	maxSettingBytes = 512

	errSettingTooLarge keyspace.Error = keyspace.CodeTooLarge + " the value of a setting cannot exceed 512 bytes"
)

// parseConfigSet returns the canonical value of notify-keyspace-events, the only setting that clients can change.
func parseConfigSet(args []string) (string, error) {
	// event class flags, in the order in which Redis prints them
	const all, others, unsupported = "g$lshzxetda", "nKE", "mocSTIV"
	switch {
	case len(args)%2 != 0:
		return "", keyspace.ErrSyntax
	case len(args) > 2 || resp.LowerName(args[0]) != keyspace.NotifySetting:
		return "", unsupportedError("CONFIG SET (except " + keyspace.NotifySetting + ")")
	case len(args[1]) > maxSettingBytes:
		return "", errSettingTooLarge
	case strings.Trim(args[1], "A"+all+others+unsupported) != "":
		return "", keyspace.Error("ERR CONFIG SET failed (possibly related to argument '" + keyspace.NotifySetting +
			"') - Invalid event class character. Use 'A" + all + others + "'.")
	case strings.ContainsAny(args[1], unsupported):
		return "", unsupportedError("a keyspace event class of " + unsupported)
	}
	requested := strings.Replace(args[1], "A", all, 1)
	classes := slices.DeleteFunc([]rune(all+others), func(r rune) bool { return !strings.ContainsRune(requested, r) })
	return strings.Replace(string(classes), all, "A", 1), nil
}
