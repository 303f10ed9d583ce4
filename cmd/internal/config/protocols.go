package config

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

const (
	keyFairCom     = "protocols.faircom"
	keyLiveJournal = "protocols.livejournal"
	keyNetX        = "protocols.netx"
	keyNetXPath    = "protocols.netx_path"
	keyRedis       = "protocols.redis.listen"

	keyApplicationValue = "limits.application_value"
)

// RedisPort is that of the Redis protocol where nobody chooses another one.
const RedisPort = 8703

// policies are those that the protocols which are on make sessions under.
func (p Protocols) policies() []string {
	var names []string
	if p.FairCom {
		names = append(names, session.PresetFairCom)
	}
	if p.LiveJournal {
		names = append(names, session.PresetLiveJournalShort, session.PresetLiveJournalLong)
	}
	if p.NetX {
		names = append(names, session.PresetNetX)
	}
	return names
}

// protocols turns on in dev what nobody has turned off, and judges what protocols are told.
func (l *loader) protocols() {
	p := &l.config.Protocols
	for key, on := range map[string]*bool{keyFairCom: &p.FairCom, keyNetX: &p.NetX, keyLiveJournal: &p.LiveJournal} {
		if _, given := l.sources[key]; !given && l.in.Dev {
			*on = true
		}
	}
	if n := p.LiveJournalMaxUserName; n < 1 || n > session.MaxUserNameBytes {
		l.problem("livejournal.maxUserName", "a number from 1 to %d is needed here, this is %d", session.MaxUserNameBytes, n)
	}
	switch err := protocol.ValidatePath(p.NetXPath); {
	case err != nil:
		l.problem(keyNetXPath, "%v", err)
	case p.FairCom && p.NetXPath == faircom.DefaultPath:
		l.problem(keyNetXPath, "%s is the path of protocols.faircom", p.NetXPath)
	case p.LiveJournal && slices.Contains([]string{livejournal.FlatPath, livejournal.OldFlatPath, livejournal.XMLRPCPath},
		p.NetXPath):
		l.problem(keyNetXPath, "%s is a path of protocols.livejournal", p.NetXPath)
	}
	for key, n := range map[string]int{
		"jsonActionApiDefaults.idleCursorTimeoutSeconds": p.FairComDefaults.IdleCursorTimeoutSeconds,
		"jsonActionApiDefaults.defaultRetentionPeriod":   p.FairComDefaults.RetentionPeriod,
	} {
		if n < 0 {
			l.problem(key, "a number that is not negative is needed here, this is %d", n)
		}
	}
}

// redisProtocol turns the Redis protocol on in dev, and judges what it is told.
func (l *loader) redisProtocol() {
	c := &l.config
	if _, given := l.sources[keyRedis]; !given && l.in.Dev && !c.OwnSessions {
		c.Protocols.RedisListen = net.JoinHostPort("127.0.0.1", strconv.Itoa(RedisPort))
	}
	if v := c.Limits.ApplicationValue; v < 1<<10 || v > session.MaxApplicationValueBytes {
		l.problem(keyApplicationValue, "a size from 1KiB to %v is needed here, this is %v",
			new(Size(session.MaxApplicationValueBytes)), &v)
	}
	listen := c.Protocols.RedisListen
	if listen == "" || !l.checkListen(keyRedis, listen) {
		return
	}
	for key, other := range map[string]string{
		"api.listen": c.API.Listen, "peer.listen": c.Peer.Listen, "gossip.listen": c.Gossip.Listen,
	} {
		if listen == other && !strings.HasSuffix(listen, ":0") {
			l.problem(keyRedis, "%s is already the address of %s", listen, key)
		}
	}
	if c.OwnSessions {
		l.problem(keyRedis, "the Redis protocol needs sessions that all nodes serve: a library asks another node in each "+
			"request. Remove %s: false, or this setting", keyPersistence)
	}
}
