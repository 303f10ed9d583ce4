package keyspace

import (
	"maps"
	"slices"
	"strings"
)

// Keys in SystemDatabase that count the subscriptions of the whole cluster. Each server maintains two hashes from a
// channel or pattern to its number of subscribers. They have a TTL, so that the counts of a failed server disappear.
const (
	PubSubServers  = "pubsub:servers"   // a sorted set of server ids
	PubSubChannels = "pubsub:channels:" // followed by a server id
	PubSubPatterns = "pubsub:patterns:" // followed by a server id
)

func pubsubCommands() []Command {
	return []Command{
		{Name: "publish", Arity: 3, Flags: Write, Run: publish},
		{Name: "pubsub", Arity: -2, Run: pubsub},
	}
}

// subscriberCounts has one hash for each server.
type subscriberCounts []Hash

func loadSubscriberCounts(tx Tx, prefix string) (all subscriberCounts) {
	system := tx.Select(SystemDatabase)
	servers := slices.Collect(castValueOrEmpty[sortedSet](system.Get(PubSubServers).Value).Elements())
	for server := range slices.Chunk(servers, 2) {
		all = append(all, castValueOrEmpty[Hash](system.Get(prefix+server[0]).Value))
	}
	return all
}

func (s subscriberCounts) count(name string) (sum int64) {
	for _, counts := range s {
		if count, ok := counts.Get(name); ok {
			n, _ := ParseInt(count)
			sum += n
		}
	}
	return sum
}

// names returns the distinct subscribed channels or patterns, sorted. It charges the transaction for a glob match of
// each against operand.
func (s subscriberCounts) names(tx Tx, operand string) ([]string, error) {
	names := map[string]bool{}
	for _, counts := range s {
		for name := range counts.All() {
			if err := chargeUntrustedSize(tx, ElementCost+int64(MatchCost(name, operand))); err != nil {
				return nil, err
			}
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), nil
}

func publish(tx Tx, args []string) (Reply, error) {
	channel, patterns := args[0], loadSubscriberCounts(tx, PubSubPatterns)
	names, err := patterns.names(tx, channel)
	if err != nil {
		return Reply{}, err
	}
	receivers := loadSubscriberCounts(tx, PubSubChannels).count(channel)
	for _, pattern := range names {
		if MatchChannel(pattern, channel) {
			receivers += patterns.count(pattern)
		}
	}
	tx.Publish(channel, args[1])
	return Int(receivers), nil
}

// MatchChannel is [Match] for pub/sub, where Redis does not let * match the empty name.
func MatchChannel(pattern, channel string) bool {
	return Match(pattern, channel) && (channel != "" || pattern == "")
}

func pubsub(tx Tx, args []string) (Reply, error) {
	switch name, rest := normalizeKeyword(args[0]), args[1:]; name {
	case "channels":
		if len(rest) > 1 {
			return Reply{}, Error("ERR unknown subcommand or wrong number of arguments for '" + args[0] + "'. Try PUBSUB HELP.")
		}
		names, err := loadSubscriberCounts(tx, PubSubChannels).names(tx, strings.Join(rest, ""))
		names = slices.DeleteFunc(names, func(name string) bool { return len(rest) == 1 && !MatchChannel(rest[0], name) })
		return arrayOf(names, Bulk), err
	case "numsub":
		channels := loadSubscriberCounts(tx, PubSubChannels)
		return pairsReply(rest, Bulk, func(name string) Reply { return Int(channels.count(name)) }).withKind(KindArray), nil
	case "numpat":
		names, err := loadSubscriberCounts(tx, PubSubPatterns).names(tx, "")
		return Int(len(names)), err
	default:
		return Reply{}, unsupportedOptionError(name)
	}
}

// checkPubSubArity returns the errors that Redis reports before it queues the command in a transaction.
func checkPubSubArity(args []string) error {
	switch name := normalizeKeyword(args[0]); {
	case name == "numpat" && len(args) > 1:
		return arityError("pubsub|numpat")
	case slices.Contains([]string{"channels", "numsub", "numpat", "shardchannels", "shardnumsub", "help"}, name):
		return nil
	}
	return UnknownSubcommandError("pubsub", args[0])
}

// UnknownSubcommandError returns the [Error] of Redis for a subcommand that does not exist.
func UnknownSubcommandError(command, subcommand string) error {
	subcommand = strings.NewReplacer("\r", " ", "\n", " ").Replace(subcommand[:min(len(subcommand), 128)])
	return Error("ERR unknown subcommand '" + subcommand + "'. Try " + strings.ToUpper(command) + " HELP.")
}
