package sentinel

import (
	"net"
	"strconv"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Errors do not repeat the command, whose arguments may be secrets.
const (
	errUnknownCommand keyspace.Error = "ERR unknown command or wrong arguments; this is the Sentinel port of Hydrastore"
	errNoSuchMaster   keyspace.Error = "ERR No such master with that name"
)

// execute writes the replies of a command, or returns its error. name is in lower case.
func (c *conn) execute(name string, args []string) (err error) {
	reply := keyspace.OK()
	switch {
	case name == "sentinel" && len(args) > 0:
		reply, err = c.server.discover(resp.LowerName(args[0]), args[1:])
	case name == "hello":
		reply, err = c.hello(args)
	case name == "auth":
		var l resp.Login
		if l, err = resp.ParseAuth(args); err == nil {
			err = c.login(l)
		}
	case name == "client" && len(args) == 2 && resp.LowerName(args[0]) == "setname":
	case name == "client" && len(args) == 3 && resp.LowerName(args[0]) == "setinfo":
	case name == "ping" && len(args) <= 1:
		reply, err = keyspace.Lookup("ping").Run(nil, args)
		if len(c.subscriptions) > 0 && !c.out.RESP3 {
			reply = keyspace.Array(bulks("pong", append(args, "")[0])...)
		}
	case name == "role" && len(args) == 0:
		reply = keyspace.Array(keyspace.Bulk("sentinel"), keyspace.Array(bulks(c.server.config.MasterName)...))
	case name == "quit":
		c.closing = true
	case (name == "subscribe" || name == "psubscribe") && len(args) > 0:
		return c.subscribe(name, args)
	case name == "unsubscribe" || name == "punsubscribe":
		c.unsubscribe(name, args)
		return nil
	default:
		err = errUnknownCommand
	}
	if err == nil {
		c.out.WriteReply(reply)
	}
	return err
}

func (c *conn) hello(args []string) (keyspace.Reply, error) {
	h := resp.Hello{Protocol: c.protocol}
	err := h.Parse(args)
	if err == nil && h.Login != nil {
		err = c.login(*h.Login)
	}
	if err != nil {
		return keyspace.Reply{}, err
	}
	c.protocol, c.out.RESP3 = h.Protocol, h.Protocol == 3
	return h.Reply(c.id, "sentinel"), nil
}

// discover implements the subcommands of SENTINEL that client libraries use to find the master.
func (s *Server) discover(subcommand string, args []string) (reply keyspace.Reply, err error) {
	if subcommand == "masters" && len(args) == 0 {
		return keyspace.Array(s.describeMaster()), nil
	}
	if len(args) != 1 {
		return reply, errUnknownCommand
	}
	if args[0] != s.config.MasterName {
		err = errNoSuchMaster
	}
	switch subcommand {
	case "get-master-addr-by-name":
		if err != nil {
			return keyspace.Reply{Kind: keyspace.KindNullArray}, nil //nolint:nilerr // as Redis Sentinel replies
		}
		return keyspace.Array(bulks(s.self.host, s.self.port)...), nil
	case "master":
		return s.describeMaster(), err
	case "sentinels":
		return s.describePeers(), err
	case "replicas", "slaves": // predis would read from a listed replica, and reject its ROLE
		return keyspace.Array(), err
	}
	return reply, errUnknownCommand
}

func (s *Server) describeMaster() keyspace.Reply {
	return keyspace.Map(bulks(
		"name", s.config.MasterName, "ip", s.self.host, "port", s.self.port, "flags", "master",
		"num-other-sentinels", strconv.Itoa(len(s.node.PeerSentinelAddresses())),
	)...)
}

// describePeers lists the other Sentinels. It includes lost ones without a flag, so that clients keep their addresses.
func (s *Server) describePeers() keyspace.Reply {
	var peers []keyspace.Reply
	for _, address := range s.node.PeerSentinelAddresses() {
		host, port, _ := net.SplitHostPort(address)
		// predis reads the fields by position.
		peers = append(peers, keyspace.Map(bulks("name", address, "ip", host, "port", port, "flags", "sentinel")...))
	}
	return keyspace.Array(peers...)
}

func bulks(words ...string) []keyspace.Reply {
	replies := make([]keyspace.Reply, len(words))
	for i, word := range words {
		replies[i] = keyspace.Bulk(word)
	}
	return replies
}
