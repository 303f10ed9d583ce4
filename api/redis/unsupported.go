package redis

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// unsupportedError names a Redis feature that Hydrastore does not support. The name is stored in the application's
// incident counters, so it must come from a fixed list: arbitrary text from a client may be a secret.
type unsupportedError string

func (e unsupportedError) Error() string {
	return keyspace.CodeUnsupported + " " + string(e) + " is not supported by Hydrastore"
}

// unsupportedCommands are the commands of Redis 8 that are out of scope; a row in package keyspace takes precedence.
// TestCommands_CoverRedis keeps the list complete.
var unsupportedCommands = strings.Fields(`
	acl arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop
	arring arscan arseek arset asking bgrewriteaof bgsave bitop bitpos client|caching client|getredir client|help
	client|kill client|pause client|reply client|tracking client|trackinginfo client|unblock client|unpause
	command|getkeysandflags command|help config|help config|resetstat config|rewrite debug digest dump failover fcall
	fcall_ro function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro
	geosearch geosearchstore hexpire hexpireat hexpiretime hgetdel hgetex hotkeys hpersist hpexpire hpexpireat
	hpexpiretime hpttl hsetex httl increx lastsave latency|doctor latency|graph latency|help latency|history
	latency|reset lcs lolwut memory|doctor memory|help memory|malloc-stats memory|purge memory|stats migrate module|help
	module|load module|loadex module|unload msetex object pfadd pfcount pfdebug pfmerge pfselftest psync replconf
	replicaof restore restore-asking save shutdown slaveof slowlog|help sort sort_ro spublish ssubscribe sunsubscribe
	swapdb sync trimslots vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim
	waitaof xack xackdel xautoclaim xcfgset xclaim xdelex xgroup xidmprecord xinfo|consumers xinfo|groups xinfo|help
	xnack xpending xreadgroup
`)

// modulePrefixes start the command names of the modules that are distributed with Redis 8.
var modulePrefixes = []string{"bf", "cf", "cms", "ft", "json", "tdigest", "topk", "ts"}

// IsUnsupportedCommand reports whether Hydrastore lacks a command that Redis names in INFO commandstats, such as
// "client|kill".
func IsUnsupportedCommand(name string) bool {
	parent, _, _ := strings.Cut(name, "|")
	listed := slices.Contains(unsupportedCommands, name) || slices.Contains(unsupportedCommands, parent)
	isModuleCommand := strings.Contains(name, ".")
	return isModuleCommand || (listed && keyspace.Lookup(name) == nil)
}

// maxEchoBytes bounds the client's text in an error, as in Redis.
const maxEchoBytes = 128

func errUnknownCommand(words []string) error {
	name := resp.LowerName(words[0])
	if slices.Contains(unsupportedCommands, name) {
		return unsupportedError(commandDisplayName(name))
	}
	if module, _, ok := strings.Cut(name, "."); ok && slices.Contains(modulePrefixes, module) {
		return unsupportedError(commandDisplayName(module) + ".*")
	}
	message, args := "ERR unknown command '"+truncate(words[0], maxEchoBytes)+"'", ""
	for i := 1; i < len(words) && len(args) < maxEchoBytes; i++ {
		args += "'" + truncate(words[i], maxEchoBytes-len(args)) + "' "
	}
	if args != "" {
		message += ", with args beginning with: " + args
	}
	return keyspace.Error(message)
}

func errUnknownSubcommand(parent, word string) error {
	if name := parent + "|" + resp.LowerName(word); slices.Contains(unsupportedCommands, name) {
		return unsupportedError(commandDisplayName(name))
	}
	return keyspace.UnknownSubcommandError(parent, word)
}
