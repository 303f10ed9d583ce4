package keyspace

import (
	"cmp"
	"slices"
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
		{Name: "pubsub", Arity: -2, Run: pubsub, Subcommands: map[string]int{
			"channels": -2, "numsub": -2, "numpat": 2, "shardchannels": -2, "shardnumsub": -2, "help": -2,
		}},
	}
}

// subscriberCounts has one hash for each server.
type subscriberCounts []Hash

func loadSubscriberCounts(tx Tx, prefix string) (all subscriberCounts) {
	system := tx.Select(SystemDatabase)
	for server := range castValueOrEmpty[sortedSet](system.Get(PubSubServers).Value).scoredMembers() {
		all = append(all, castValueOrEmpty[Hash](system.Get(prefix+server.name).Value))
	}
	return all
}

func (s subscriberCounts) count(m Meter, name string) (sum int64, err error) {
	for _, counts := range s {
		if err := m.Charge(counts.fields.findCost(name)); err != nil {
			return 0, err
		}
		if count, ok := counts.Get(name); ok {
			n, _ := ParseInt(count)
			sum += n
		}
	}
	return sum, nil
}

// countMatching returns the number of subscriptions to patterns that match a channel.
func (s subscriberCounts) countMatching(m Meter, channel string) (sum int64, err error) {
	for _, counts := range s {
		for pattern, count := range counts.All() {
			matches, err := MatchChannel(m, pattern, channel)
			if err := cmp.Or(err, m.Charge(readCost)); err != nil {
				return 0, err
			}
			if matches {
				n, _ := ParseInt(count)
				sum += n
			}
		}
	}
	return sum, nil
}

// names returns the distinct subscribed channels or patterns, sorted.
func (s subscriberCounts) names(tx Tx) ([]string, error) {
	var names []string
	bytes := 0
	for _, counts := range s {
		entries, err := counts.fields.readAll(tx)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			names = append(names, e.name)
			bytes += len(e.name)
		}
	}
	if err := tx.Charge(sortCost(len(names), bytes)); err != nil {
		return nil, err
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func publish(tx Tx, args []string) (Reply, error) {
	byPattern, err := loadSubscriberCounts(tx, PubSubPatterns).countMatching(tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	byName, err := loadSubscriberCounts(tx, PubSubChannels).count(tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	tx.Publish(args[0], args[1])
	return Int(byPattern + byName), nil
}

// MatchChannel is [MatchMetered] for pub/sub, where Redis does not let * match the empty name.
func MatchChannel(m Meter, pattern, channel string) (bool, error) {
	matches, err := MatchMetered(m, pattern, channel)
	return matches && (channel != "" || pattern == ""), err
}

func pubsub(tx Tx, args []string) (Reply, error) {
	switch name, rest := normalizeKeyword(args[0]), args[1:]; name {
	case "channels":
		if len(rest) > 1 {
			return Reply{}, Error("ERR unknown subcommand or wrong number of arguments for '" + args[0] + "'. Try PUBSUB HELP.")
		}
		return pubsubChannels(tx, rest)
	case "numsub":
		return pubsubNumsub(tx, rest)
	case "numpat":
		names, err := loadSubscriberCounts(tx, PubSubPatterns).names(tx)
		return Int(len(names)), err
	default:
		return Reply{}, unsupportedError("pubsub", name)
	}
}

// pubsubChannels implements "[pattern]".
func pubsubChannels(tx Tx, args []string) (Reply, error) {
	names, err := loadSubscriberCounts(tx, PubSubChannels).names(tx)
	if err != nil || len(args) == 0 {
		return arrayOf(names, Bulk), err
	}
	if err := checkPattern(args[0]); err != nil {
		return Reply{}, err
	}
	matching := names[:0]
	for _, name := range names {
		matches, err := MatchChannel(tx, args[0], name)
		if err != nil {
			return Reply{}, err
		}
		if matches {
			matching = append(matching, name)
		}
	}
	return arrayOf(matching, Bulk), nil
}

func pubsubNumsub(tx Tx, channels []string) (Reply, error) {
	counts := loadSubscriberCounts(tx, PubSubChannels)
	elems := make([]Reply, 0, 2*len(channels))
	for _, name := range channels {
		n, err := counts.count(tx, name)
		if err != nil {
			return Reply{}, err
		}
		elems = append(elems, Bulk(name), Int(n))
	}
	return Array(elems...), nil
}
