package redis

import (
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func introspectionCommands() []commandSpec {
	return []commandSpec{
		{name: "command", arity: -1, flags: buildsReport, run: (*conn).commandInfo},
		{name: "command|count", arity: 2, run: (*conn).commandCount},
		// redis-cli requests help texts; there are none
		{name: "command|docs", arity: -2, run: constantReply(keyspace.Map())},
		{name: "command|getkeys", arity: -3, flags: buildsReport | takesKeys, run: (*conn).commandGetKeys},
		{name: "command|info", arity: -2, flags: buildsReport, run: (*conn).commandInfo},
		{name: "command|list", arity: -2, flags: buildsReport, run: (*conn).commandList},
	}
}

func (c *conn) commandCount(request) (keyspace.Reply, error) {
	return keyspace.Int(len(c.server.commands)), nil
}

func (c *conn) commandList(r request) (keyspace.Reply, error) {
	if len(r.args) > 0 {
		return keyspace.Reply{}, unsupportedError("COMMAND LIST with a filter")
	}
	var names []string
	for name, cmd := range c.server.commands {
		names = append(names, name)
		for _, subcommand := range cmd.subcommands {
			names = append(names, subcommand.name)
		}
	}
	slices.Sort(names)
	return keyspace.Array(bulkReplies(names...)...), nil
}

func (c *conn) commandInfo(r request) (keyspace.Reply, error) {
	names := r.args
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(c.server.commands))
	}
	infos := make([]keyspace.Reply, len(names))
	described := map[*commandSpec]keyspace.Reply{nil: {}} // repeated names share their memory
	for i, name := range names {
		parent, subcommand, nested := strings.Cut(resp.LowerName(name), "|")
		cmd := c.server.commands[parent]
		if cmd != nil && nested {
			cmd = cmd.subcommands[subcommand]
		}
		if _, ok := described[cmd]; !ok {
			described[cmd] = describeCommand(cmd.data)
		}
		infos[i] = described[cmd]
	}
	return keyspace.Array(infos...), nil
}

// describeCommand returns a command's entry in the reply to COMMAND. ACL categories, tips, key specifications and
// subcommands are left empty.
func describeCommand(c *keyspace.Command) keyspace.Reply {
	empty := keyspace.Reply{Kind: keyspace.KindSet}
	properties := empty
	add := func(name string, applies bool) {
		if applies {
			properties.Elems = append(properties.Elems, keyspace.Status(name))
		}
	}
	add("write", c.Flags&keyspace.Write != 0)
	add("readonly", c.Flags&keyspace.Write == 0 && c.Run != nil)
	add("blocking", c.Timeout != nil)
	add("movablekeys", c.Keys.NumKeys > 0 || c.Keys.Keyword != "")
	first, last, step := c.KeyRange()
	return keyspace.Array(keyspace.Bulk(c.Name), keyspace.Int(c.Arity), properties,
		keyspace.Int(first), keyspace.Int(last), keyspace.Int(step), empty, empty, empty, empty)
}

func (c *conn) commandGetKeys(r request) (keyspace.Reply, error) {
	target, err := c.server.commands.resolve(r.args)
	switch {
	case target.command == nil:
		return keyspace.Reply{}, keyspace.Error("ERR Invalid command specified")
	case target.command.data.Keys == keyspace.KeySpec{}:
		return keyspace.Reply{}, keyspace.Error("ERR The command has no key arguments")
	case err != nil:
		return keyspace.Reply{}, keyspace.Error("ERR Invalid number of arguments specified for command")
	}
	return keyspace.Array(bulkReplies(target.keys()...)...), nil
}

func (r *request) keys() (keys []string) {
	for _, i := range r.command.data.KeyIndexes(r.args) {
		keys = append(keys, r.args[i])
	}
	return keys
}
