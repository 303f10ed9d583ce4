package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/forwardauth"
)

// pressureCase is one way in which a caller puts a target under pressure.
type pressureCase struct {
	name string
	// multiple is the offered load, relative to the measured capacity. With 0, all connections send without a pause.
	multiple    float64
	connections int  // over all servers
	noControl   bool // Redis cannot be the control
	memoryMiB   int  // limits.memory; 0 = defaultMemoryMiB
	linkMbps    int  // see testbed.linkMbps
	behindProxy bool // the nodes trust 127.0.0.1 as a proxy, from which the bystanders connect, too
	withSockets bool // the peak memory is that of peakWithSockets
	throttles   bool // prepare calls throttleFollower
	prepare     func(context.Context, *target) (callerFactory, error)

	rtt, distantRTT time.Duration // see testbed
	distantMbps     int           // likewise
}

// degradesServers reports whether the case slows the bystanders down even without its caller.
func (c pressureCase) degradesServers() bool {
	hasRelay := c.linkMbps > 0 || c.distantMbps > 0 || c.rtt > 0 || c.distantRTT > 0
	return hasRelay || c.throttles
}

// callerFactory returns the nth caller of a case, not yet connected.
type callerFactory func(nth int) *caller

// overloadConnections is enough for a second of waiting at the capacity of the slower workloads.
const overloadConnections = 3000

func pressureCases() []pressureCase {
	return []pressureCase{
		{name: "busy-machine", prepare: busyMachine},
		{name: "large-saves", multiple: 2.5, connections: overloadConnections, prepare: saves(20_000)},
		{name: "small-saves", multiple: 2.5, connections: overloadConnections, prepare: saves(1_100)},
		{name: "list-inserts", multiple: 2.5, connections: overloadConnections, prepare: listInserts(20_000)},
		{name: "list-inserts-10x", multiple: 10, connections: overloadConnections, prepare: listInserts(20_000)},
		{name: "long-list-inserts-10x", multiple: 10, connections: overloadConnections, prepare: listInserts(500_000)},
		{name: "scripts-10x", multiple: 10, connections: overloadConnections, prepare: scripts},
		{name: "shared-key-10x", multiple: 10, connections: overloadConnections, prepare: sharedKey(true)},
		{name: "undeclared-key-10x", multiple: 10, connections: overloadConnections, prepare: sharedKey(false)},
		{name: "pipelined-reads", connections: 300, prepare: pipelinedReads},
		{name: "many-pipelines", connections: 11_000, prepare: pipelinedReads},
		{name: "trims", connections: 3, memoryMiB: 4096, prepare: trims},
		{name: "unions", connections: 12, prepare: unions},
		{name: "patterns", connections: 12, prepare: patterns},
		{name: "nested-values", connections: 12, prepare: nestedValues},
		{name: "large-values", connections: 12, prepare: largeValues},
		{name: "slow-link-values", connections: 12, noControl: true, linkMbps: 100, prepare: largeValues},
		{name: "slow-link-results", connections: 12, noControl: true, linkMbps: 100, prepare: largeResults},
		{name: "slow-link-follower", connections: 8, noControl: true, distantMbps: 30, prepare: mediumWrites},
		{name: "fragmentation", connections: 3, noControl: true, prepare: fragmentation},
		{name: "session-fragmentation", connections: 1, noControl: true, prepare: sessionFragmentation},
		{name: "retained-values", connections: 3, noControl: true, prepare: retainedValues},
		{name: "held-replies", connections: overloadConnections, prepare: heldReplies},
		{name: "unread-replies", connections: unreadConnections, withSockets: true, prepare: unreadReplies},
		{name: "idle-connections", connections: 13_000, prepare: idleConnections},
		{name: "blocked-pops", connections: 9000, prepare: blockedPops},
		{name: "abandoned-commands", connections: 1000, prepare: abandonedCommands},
		{name: "watches-many-keys", connections: 11_000, prepare: watchesWithManyKeys},
		{name: "slow-follower", connections: 12, noControl: true, throttles: true, prepare: slowFollower},
		{name: "distant-follower", connections: 4, noControl: true, distantRTT: 150 * time.Millisecond, prepare: tinyWrites},
		{
			name: "distant-follower-values", connections: 12, noControl: true, distantRTT: 150 * time.Millisecond,
			prepare: writesOfAllSizes,
		},
		{name: "distant-nodes", connections: 900, noControl: true, rtt: 200 * time.Millisecond, prepare: fullEntries},
		{name: "busy-follower", connections: overloadConnections, noControl: true, prepare: busyFollower},
		{name: "timestamp-saves", connections: 12, noControl: true, throttles: true, prepare: timestampSaves},
		{name: "all-slots", connections: 600, noControl: true, prepare: allSlots},
		{name: "many-applications", connections: 96, noControl: true, prepare: manyApplications},
		{name: "delegations", connections: 300, noControl: true, prepare: delegations},
		{name: "nested-logins", connections: overloadConnections, noControl: true, prepare: nestedLogins},
		{name: "wrong-passwords", connections: 300, noControl: true, prepare: wrongPasswords},
		{name: "unknown-keys", connections: 300, noControl: true, prepare: unknownKeys},
		{name: "repeated-logouts", connections: 11_000, noControl: true, prepare: repeatedLogouts},
		{name: "abandoned-requests", connections: 1000, noControl: true, prepare: abandonedRequests},
		{name: "abandoned-writes", connections: 1000, noControl: true, prepare: abandonedWrites},
		{name: "unfinished-bodies", connections: 13_000, noControl: true, prepare: unfinishedBodies},
		{
			name: "unread-responses", connections: unreadConnections, noControl: true, withSockets: true,
			prepare: unreadResponses,
		},
		{name: "proxied-headers", connections: 13_000, noControl: true, behindProxy: true, prepare: proxiedHeaders},
		{name: "full-node-requests", connections: 4000, noControl: true, prepare: waitingRequestsAtFullNode},
		{name: "mixed-requests", connections: 9000, noControl: true, prepare: mixedRequests},
		{name: "all-callers", connections: 9000, noControl: true, prepare: allCallers},
		{name: "all-callers-large-heap", connections: 9000, noControl: true, prepare: allCallersAfter(fillLargeSets)},
		{name: "all-callers-many-keys", connections: 9000, noControl: true, prepare: allCallersAfter(fillTinySets)},
		{name: "all-callers-many-objects", connections: 9000, noControl: true, prepare: allCallersAfter(fillSortedSets)},
	}
}

// busyMachine has no caller. Other programs take as much of the processors as three saturated nodes and a caller would,
// until the target stops. The bystanders' latency is then the operating system's part of that in the other cases.
func busyMachine(ctx context.Context, p *target) (callerFactory, error) {
	ctx, stop := context.WithCancel(ctx)
	go func() {
		<-p.servers[0].exited
		stop()
	}()
	for range (defaultNodes + 1) * runtime.GOMAXPROCS(0) {
		loop := exec.CommandContext(ctx, "sh", "-c", "while kill -0 $PPID; do :; done")
		if err := loop.Start(); err != nil {
			return nil, err
		}
		go func() { _ = loop.Wait() }() // it ends by a signal
	}
	return nil, nil
}

// redisCaller returns the nth caller of the application "shop". Each request has the given number of commands.
func redisCaller(p *target, nth, commands int, request func(n int) []byte) *caller {
	u, _ := url.Parse(p.urls[nth%len(p.urls)]) // the benchmark made it
	c := &caller{address: u.Host, request: request, read: redisReplies(commands)}
	if password, ok := u.User.Password(); ok {
		c.handshake = encodeCommand("AUTH", u.User.Username(), password)
	}
	return c
}

// pipelines returns callers that all repeat the same commands.
func pipelines(p *target, commands ...[]byte) callerFactory {
	request := slices.Concat(commands...)
	return func(nth int) *caller { return redisCaller(p, nth, len(commands), func(int) []byte { return request }) }
}

// fillCollection adds n elements to a key of the application, with a command such as RPUSH.
func fillCollection(ctx context.Context, p *target, n int, name, key string, element func(i int) []any) error {
	conn, err := p.dialRedis(ctx, 0)
	if err != nil {
		return err
	}
	defer conn.Close()
	const perCommand = 1000
	for first := 0; first < n; first += perCommand {
		args := []any{name, key}
		for i := first; i < min(n, first+perCommand); i++ {
			args = append(args, element(i)...)
		}
		if err := conn.send(ctx, []command{{args: args}}, 0); err != nil {
			return err
		}
	}
	return nil
}

// fillKeys runs one command for each of n keys.
func fillKeys(ctx context.Context, p *target, n int, args func(key int) []any) error {
	const maxCommands, maxArgs = 1000, 20_000 // of a pipeline, which a slow machine must finish within viewTimeout
	perPipeline := min(maxCommands, maxArgs/len(args(0)))
	conn, err := p.dialRedis(ctx, 0)
	if err != nil {
		return err
	}
	defer conn.Close()
	for first := 0; first < n; first += perPipeline {
		commands := make([]command, min(perPipeline, n-first))
		for i := range commands {
			commands[i].args = args(first + i)
		}
		if err := conn.send(ctx, commands, 0); err != nil {
			return err
		}
	}
	return nil
}

// fillLargeSets stores millions of small elements.
func fillLargeSets(ctx context.Context, p *target) error {
	const sets, members = 5, 1_000_000
	for i := range sets {
		if err := fillCollection(ctx, p, members, "SADD", fmt.Sprint("members", i), member); err != nil {
			return err
		}
	}
	return nil
}

// fillTinySets stores a million sets of one member.
func fillTinySets(ctx context.Context, p *target) error {
	return fillKeys(ctx, p, 1_000_000, func(key int) []any { return []any{"SADD", key, "member"} })
}

// fillSortedSets takes about as much of the quota as fillTinySets, with the most objects for the garbage collector:
// each sorted set is just too large to be packed, and has one member that is too long for its leaf.
func fillSortedSets(ctx context.Context, p *target) error {
	return fillKeys(ctx, p, 300_000, func(key int) []any {
		args := []any{"ZADD", key, 0, strings.Repeat("m", 65)}
		for i := range 8 {
			args = append(args, scoredMember(i)...)
		}
		return args
	})
}

func member(i int) []any       { return []any{i} }
func scoredMember(i int) []any { return []any{i, i} }

// listInserts searches the end of a list: a few bytes that cause much work in apply.
func listInserts(length int) func(context.Context, *target) (callerFactory, error) {
	return func(ctx context.Context, p *target) (callerFactory, error) {
		err := fillCollection(ctx, p, length, "RPUSH", "list", member)
		return pipelines(p, encodeCommand("LINSERT", "list", "AFTER", length-1, "x")), err
	}
}

func scripts(_ context.Context, p *target) (callerFactory, error) {
	const loop = "local sum = 0 for i = 1, 50000 do sum = sum + i end return redis.call('INCR', KEYS[1])"
	return pipelines(p, encodeCommand("EVAL", loop, 1, "counter")), nil
}

// sharedKey runs scripts that count the requests of each client and of all, as a rate limiter does. They all conflict,
// although their first keys differ.
func sharedKey(isDeclared bool) func(context.Context, *target) (callerFactory, error) {
	const script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2] or ARGV[1])"
	keys := 1
	if isDeclared {
		keys = 2
	}
	return func(_ context.Context, p *target) (callerFactory, error) {
		return func(nth int) *caller {
			return pipelines(p, encodeCommand("EVAL", script, keys, fmt.Sprint("client", nth), "total"))(nth)
		}, nil
	}
}

func pipelinedReads(ctx context.Context, p *target) (callerFactory, error) {
	err := fillCollection(ctx, p, 1, "SET", "cached", member)
	return pipelines(p, slices.Repeat([][]byte{encodeCommand("GET", "cached")}, 100)...), err
}

// trims copies a list and a sorted set of a million elements, and cuts 400,000 off each copy.
func trims(ctx context.Context, p *target) (callerFactory, error) {
	const length, cut = 1_000_000, 400_000
	if err := fillCollection(ctx, p, length, "RPUSH", "list", member); err != nil {
		return nil, err
	}
	err := fillCollection(ctx, p, length, "ZADD", "ranking", scoredMember)
	return pipelines(p,
		encodeCommand("COPY", "list", "copy", "REPLACE"), encodeCommand("LTRIM", "copy", cut, -1),
		encodeCommand("COPY", "ranking", "copy", "REPLACE"), encodeCommand("ZREMRANGEBYSCORE", "copy", 0, cut),
	), err
}

// unions stores unions of small and of large sorted sets.
func unions(ctx context.Context, p *target) (callerFactory, error) {
	var commands [][]byte
	for _, size := range []int{1_000, 15_000, 200_000} {
		a, b := fmt.Sprint("a", size), fmt.Sprint("b", size)
		for _, key := range []string{a, b} {
			if err := fillCollection(ctx, p, size, "ZADD", key, scoredMember); err != nil {
				return nil, err
			}
		}
		commands = append(commands, encodeCommand("ZUNIONSTORE", "union", 2, a, b))
	}
	return pipelines(p, commands...), nil
}

// patterns pipelines a write with a scan of long members, whose pattern matches none of them.
func patterns(ctx context.Context, p *target) (callerFactory, error) {
	long := func(i int) []any { return []any{fmt.Sprint(strings.Repeat("a", 1000), i)} }
	err := fillCollection(ctx, p, 100, "SADD", "set", long)
	scan := encodeCommand("SSCAN", "set", 0, "MATCH", "*"+strings.Repeat("a", 100)+"b", "COUNT", 100)
	return pipelines(p, encodeCommand("INCR", "counter"), scan), err
}

// nestedValues saves sessions that consist of many small objects, which are expensive to decode.
func nestedValues(_ context.Context, p *target) (callerFactory, error) {
	value := `{"cookie":{},"cart":[` + strings.Repeat("{},", 300_000) + `%d],"passport":{"user":1}}`
	key := visit{user: 2 * bystanderSessions}.expressKey()
	return pipelines(p,
		encodeCommand("SET", key, fmt.Sprintf(value, 0), "EX", ttlSeconds),
		encodeCommand("SET", key, fmt.Sprintf(value, 1), "EX", ttlSeconds),
	), nil
}

// largeValues overwrites a plain key with 4 MiB that do not compress.
func largeValues(_ context.Context, p *target) (callerFactory, error) {
	value := make([]byte, 4<<20)
	_, _ = rand.Read(value) // never fails
	return pipelines(p, encodeCommand("SET", "blob", string(value))), nil
}

// largeResults sends small writes with replies of 4 MB through a follower.
func largeResults(ctx context.Context, p *target) (callerFactory, error) {
	err := fillCollection(ctx, p, 1, "SETRANGE", "blob", func(int) []any { return []any{4_000_000, "x"} })
	writes := pipelines(p, encodeCommand("GETEX", "blob", "EX", ttlSeconds))
	return func(int) *caller { return writes(slowNode) }, err
}

// fragmentation fills one size class of Go's allocator after the other, and keeps one value of each span. A pass of
// defragmentation must first visit millions of small elements.
func fragmentation(ctx context.Context, p *target) (callerFactory, error) {
	const (
		fill = `for i = 1, 4e6 / ARGV[2] do
			redis.call('SELECT', i % ARGV[3] == 0 and 2 or 1)
			redis.call('SETRANGE', ARGV[1] .. ':' .. i, ARGV[2] - 1, 'x')
		end`
		flush            = "redis.call('SELECT', 1) redis.call('FLUSHDB')"
		requestsPerClass = 64
	)
	classes := []struct{ bytes, perSpan int }{ // from sizeclasses.go of Go's runtime
		{9472, 6}, {6784, 6}, {3072, 8}, {3456, 7}, {9728, 5}, {6528, 5}, {4864, 5}, {2304, 7}, {6144, 4}, {14336, 4},
		{18432, 4}, {10240, 4}, {3200, 5}, {10880, 3}, {21760, 3}, {5376, 3},
	}
	var requests atomic.Int64
	request := func(int) []byte {
		n := int(requests.Add(1))
		if n%requestsPerClass == 0 {
			return encodeCommand("EVAL", flush, 0)
		}
		class := classes[n/requestsPerClass%len(classes)]
		return encodeCommand("EVAL", fill, 0, n, class.bytes, class.perSpan)
	}
	if err := p.setQuota(ctx, 600<<20); err != nil { // nearly what a sole application has
		return nil, err
	}
	if err := fillCollection(ctx, p, 1_000_000, "RPUSH", "list", func(int) []any { return []any{""} }); err != nil {
		return nil, err
	}
	conn, err := p.dialRedis(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	copies := make([]command, 13)
	for i := range copies {
		copies[i].args = []any{"COPY", "list", fmt.Sprint("copy", i)}
	}
	err = conn.send(ctx, copies, 0)
	return func(nth int) *caller { return redisCaller(p, nth, 1, request) }, err
}

// sessionFragmentation is fragmentation for the slabs of the sessions' arena. A compaction must first visit a million
// small sessions, and the commands are far shorter than what they store.
func sessionFragmentation(ctx context.Context, p *target) (callerFactory, error) {
	const (
		fill = `redis.call('SET', KEYS[1], ARGV[2])
		for i = 1, 192 do redis.call('COPY', KEYS[1], KEYS[1] .. ARGV[1] .. 'x' .. i, 'DB', i % 16 == 0 and 2 or 1) end`
		requestsPerClass = 80
		classes          = 9 // of 1 KiB each, from 17 KiB downwards
	)
	value := make([]byte, 17_000)
	_, _ = rand.Read(value) // never fails
	original := visit{user: 2 * bystanderSessions}.expressKey()
	request := func(n int) []byte {
		if n%requestsPerClass == 0 {
			return slices.Concat(encodeCommand("SELECT", 1), encodeCommand("FLUSHDB"))
		}
		class := n / requestsPerClass % classes
		shortened := string(value[class*1024:])
		return slices.Concat(encodeCommand("SELECT", 0), encodeCommand("EVAL", fill, 1, original, n, shortened))
	}
	if err := p.setQuota(ctx, 600<<20); err != nil {
		return nil, err
	}
	return func(nth int) *caller { return redisCaller(p, nth, 2, request) }, fillTinySessions(ctx, p)
}

// fillTinySessions stores a million anonymous sessions.
func fillTinySessions(ctx context.Context, p *target) error {
	const perCommand = 100
	return fillKeys(ctx, p, 1_000_000/perCommand, func(n int) []any {
		args := []any{"MSET"}
		for i := range perCommand {
			args = append(args, fmt.Sprintf("sess:%016d", n*perCommand+i), `{"cookie":{"originalMaxAge":1}}`)
		}
		return args
	})
}

// retainedValues loads all plain keys for a slow read at one node, and overwrites them through the others.
func retainedValues(ctx context.Context, p *target) (callerFactory, error) {
	const keys, sessions = 100, 140
	if err := p.setQuota(ctx, 600<<20); err != nil {
		return nil, err
	}
	value := make([]byte, 1_000_000)
	_, _ = rand.Read(value) // never fails
	original := visit{user: 2 * bystanderSessions}.expressKey()
	fill := []command{
		{args: []any{"SADD", "text", strings.Repeat("a", 1_000_000)}}, {args: []any{"SET", original, string(value)}},
	}
	for n := range sessions {
		fill = append(fill, command{args: []any{"COPY", original, fmt.Sprint(original, n)}})
	}
	exists := []any{"EXISTS"}
	for key := range keys {
		fill = append(fill, command{args: []any{"SETRANGE", key, 3_999_999, "x"}})
		exists = append(exists, key)
	}
	scan := encodeCommand("SSCAN", "text", 0, "MATCH", "*"+strings.Repeat("a", 1000)+"b")
	reads := pipelines(p, encodeCommand("MULTI"), encodeCommand(exists...), scan, encodeCommand("EXEC"))
	var writes atomic.Int64
	overwrite := func(int) []byte { return encodeCommand("SETRANGE", writes.Add(1)%keys, 0, "y") }
	conn, err := p.dialRedis(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return func(nth int) *caller {
		if nth == 0 {
			return reads(nth)
		}
		return redisCaller(p, nth, 1, overwrite)
	}, conn.send(ctx, fill, 0)
}

// watchesWithManyKeys runs transactions that each watch 15 of a million tiny sets.
func watchesWithManyKeys(ctx context.Context, p *target) (callerFactory, error) {
	const watched = 15
	return func(nth int) *caller {
		watch := []any{"WATCH"}
		for i := range watched {
			watch = append(watch, nth*watched+i)
		}
		increment := encodeCommand("INCR", fmt.Sprint("counter", nth))
		return pipelines(p, encodeCommand(watch...), encodeCommand("MULTI"), increment, encodeCommand("EXEC"))(nth)
	}, fillTinySets(ctx, p)
}

// heldReplies combines a large reply with a command that waits: for a slot, the log, or the parsing of a session.
func heldReplies(ctx context.Context, p *target) (callerFactory, error) {
	multi, exec := encodeCommand("MULTI"), encodeCommand("EXEC")
	grow, take := encodeCommand("SETRANGE", "blob", 4_000_000, "x"), encodeCommand("GETDEL", "blob")
	reports := slices.Repeat([][]byte{encodeCommand("INFO")}, 30)
	key := visit{user: 2 * bystanderSessions}.expressKey()
	kinds := []callerFactory{
		pipelines(p, slices.Concat([][]byte{multi}, reports, [][]byte{grow, take, exec})...),
		pipelines(p, encodeCommand("LRANGE", "list", 0, -1), encodeCommand("INCR", "counter")),
		pipelines(p, multi, encodeCommand("SETRANGE", key, 0, "x"), grow, take, exec),
	}
	err := fillCollection(ctx, p, 3000, "RPUSH", "list", member)
	return func(nth int) *caller { return kinds[nth%len(kinds)](0) }, err
}

// idleConnections logs in and sends nothing more.
func idleConnections(_ context.Context, p *target) (callerFactory, error) {
	return func(nth int) *caller { return redisCaller(p, nth, 1, func(int) []byte { return nil }) }, nil
}

// blockedPops waits for an empty list. The timeouts of all connections end at about the same time.
func blockedPops(_ context.Context, p *target) (callerFactory, error) {
	return pipelines(p, encodeCommand("BLPOP", "jobs", 1)), nil
}

// abandonedCommands sends AUTH and a few commands on each new connection, and waits for no reply.
func abandonedCommands(_ context.Context, p *target) (callerFactory, error) {
	commands := slices.Concat(encodeCommand("GET", "cached"), encodeCommand("INCR", "counter"))
	return func(nth int) *caller {
		c := pipelines(p, commands)(nth)
		request := slices.Concat(c.handshake, commands)
		c.handshake, c.request = nil, func(int) []byte { return request }
		c.source, c.read = loopbackSubnet(nth), c.abandon
		return c
	}, nil
}

// loopbackSubnet returns an address in the nth /24 of 127.0.0.0/8, beyond that of the servers.
func loopbackSubnet(nth int) net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, byte(1+nth>>8), byte(nth), 1)}
}

// slowFollower sends expensive writes through the leader, while one follower is slow. A quarter of the callers keep
// that follower busy with a command that needs no data.
func slowFollower(ctx context.Context, p *target) (callerFactory, error) {
	writes, err := listInserts(1_000_000)(ctx, p)
	if err != nil {
		return nil, err
	}
	reports := pipelines(p, encodeCommand("COMMAND"))
	return func(nth int) *caller {
		if nth%4 == 0 {
			return reports(slowNode)
		}
		return writes(leaderNode)
	}, throttleFollower(ctx, p)
}

// tinyWrites makes as many log entries as the leader can commit.
func tinyWrites(ctx context.Context, p *target) (callerFactory, error) {
	writes := pipelines(p, encodeCommand("INCR", "counter"))
	return func(int) *caller { return writes(leaderNode) }, p.makeLeader(ctx, leaderNode)
}

// mediumWrites sends values to the leader of which two fit into an entry.
func mediumWrites(ctx context.Context, p *target) (callerFactory, error) {
	value := make([]byte, 120_000)
	_, _ = rand.Read(value) // never fails
	writes := pipelines(p, encodeCommand("SET", "blob", string(value)))
	return func(int) *caller { return writes(leaderNode) }, p.makeLeader(ctx, leaderNode)
}

// largeWrites returns callers that write 175 kB, and others that delete keys whose names are as long together. An
// application has separate shares for the two.
func largeWrites(p *target) (sets, deletions callerFactory) {
	value := make([]byte, 175_000)
	_, _ = rand.Read(value) // never fails
	third := len(value) / 3
	deletion := encodeCommand("DEL", "tiny", string(value[:third]), string(value[third:2*third]), string(value[2*third:]))
	return pipelines(p, encodeCommand("SET", "blob", string(value))),
		pipelines(p, encodeCommand("SET", "tiny", 1), deletion)
}

// writesOfAllSizes adds largeWrites at the leader to tinyWrites.
func writesOfAllSizes(ctx context.Context, p *target) (callerFactory, error) {
	tiny, err := tinyWrites(ctx, p)
	sets, deletions := largeWrites(p)
	kinds := []callerFactory{tiny, sets, deletions}
	return func(nth int) *caller { return kinds[nth%len(kinds)](leaderNode) }, err
}

// fullEntries sends largeWrites and nestedLogins to all nodes.
func fullEntries(ctx context.Context, p *target) (callerFactory, error) {
	logins, err := nestedLogins(ctx, p)
	sets, deletions := largeWrites(p)
	kinds := []callerFactory{logins, sets, deletions}
	return func(nth int) *caller { return kinds[nth%len(kinds)](nth / len(kinds)) }, err
}

// busyFollower sends values that are large but cheap to apply through the leader, and floods one follower with reads.
func busyFollower(ctx context.Context, p *target) (callerFactory, error) {
	const writers, listReaders = 16, 8
	element := func(i int) []any { return []any{fmt.Sprintf("%020d", i)} }
	if err := fillCollection(ctx, p, 2_000_000, "RPUSH", "list", element); err != nil {
		return nil, err
	}
	value := make([]byte, 180_000)
	_, _ = rand.Read(value) // never fails
	writes := pipelines(p, encodeCommand("SET", "blob", string(value)))
	listReads := pipelines(p, encodeCommand("LRANGE", "list", 0, 100_000))
	reads, err := pipelinedReads(ctx, p)
	return func(nth int) *caller {
		switch {
		case nth < writers:
			return writes(leaderNode)
		case nth < writers+listReaders:
			return listReads(slowNode)
		}
		return reads(slowNode)
	}, errors.Join(err, p.makeLeader(ctx, leaderNode))
}

// The roles of the nodes in the cases with a slow or busy follower.
const leaderNode, slowNode = 0, 2

// throttleFollower lets one follower run for only a fifth of the time.
func throttleFollower(ctx context.Context, p *target) error {
	if err := p.makeLeader(ctx, leaderNode); err != nil {
		return err
	}
	go p.servers[slowNode].throttle(5*time.Millisecond, 25*time.Millisecond)
	return nil
}

// timestampSaves advances only the timestamps of large sessions, which the leader acknowledges before it replicates
// them. One follower is slow.
func timestampSaves(ctx context.Context, p *target) (callerFactory, error) {
	began, cart := time.Now().UTC(), strings.Repeat("item 0123456789abcdef, ", 350)
	return func(nth int) *caller {
		key := visit{user: 2*bystanderSessions + nth}.expressKey()
		return redisCaller(p, leaderNode, 1, func(n int) []byte {
			expires := began.Add(idleTimeout + time.Duration(n)*time.Millisecond).Format("2006-01-02T15:04:05.000Z")
			value := fmt.Sprintf(`{"cookie":{"expires":%q},"passport":{"user":%d},"cart":%q}`, expires, nth, cart)
			return encodeCommand("SET", key, value, "EX", ttlSeconds)
		})
	}, throttleFollower(ctx, p)
}

// allSlots fills an application's slots of every kind at one follower, and sends expensive writes to the other.
func allSlots(ctx context.Context, p *target) (callerFactory, error) {
	const busy, other = 1, 2
	reads, readsErr := pipelinedReads(ctx, p)
	scans, scansErr := patterns(ctx, p)
	loops, loopsErr := scripts(ctx, p)
	inserts, insertsErr := listInserts(1_000_000)(ctx, p)
	deletions := pipelines(p, slices.Repeat([][]byte{encodeCommand("DEL", "missing")}, 100)...)
	shortDeletions := pipelines(p, slices.Repeat([][]byte{encodeCommand("DEL", "missing")}, 10)...)
	atBusy := []callerFactory{reads, scans, loops, deletions, shortDeletions}
	return func(nth int) *caller {
		if kind := nth % (len(atBusy) + 1); kind < len(atBusy) {
			return atBusy[kind](busy)
		}
		return inserts(other)
	}, errors.Join(readsErr, scansErr, loopsErr, insertsErr)
}

// httpCaller returns the nth caller of the REST API. It comes from a network of its own within 127.0.0.0/8, as
// unauthenticated clients do.
func httpCaller(p *target, nth int, request func(host string, n int) []byte) *caller {
	host := p.apis[nth%len(p.apis)]
	return &caller{
		address: host, source: loopbackSubnet(nth % 100),
		request: func(n int) []byte { return request(host, n) }, read: httpResponse,
	}
}

// delegations creates sessions with long labels, as one ordinary user with many logins.
func delegations(ctx context.Context, p *target) (callerFactory, error) {
	if err := p.addUser(ctx, "greedy", bystanderPassword); err != nil {
		return nil, err
	}
	keys := make([]string, 100)
	for i := range keys {
		key, err := p.stores[0].Create(ctx, "greedy", "")
		if err != nil {
			return nil, err
		}
		keys[i] = key.Reveal()
	}
	body := fmt.Sprintf(`{"label":%q,"user_agent":%q}`, strings.Repeat("l", 60), strings.Repeat("u", 500))
	return func(nth int) *caller {
		return httpCaller(p, nth, func(host string, _ int) []byte {
			return encodeRequest("POST", host, "/v1/session/delegate", keys[nth%len(keys)], body)
		})
	}, nil
}

// nestedLogins logs a user in as a service, with 16 KiB of attributes that are expensive to parse.
func nestedLogins(ctx context.Context, p *target) (callerFactory, error) {
	key, err := p.addService(ctx, "greedy")
	value := "[" + strings.Repeat("[],", 1300) + "[]]"
	body := fmt.Sprintf(`{"user":"guest","attributes":{"a":%[1]s,"b":%[1]s,"c":%[1]s,"d":%[1]s}}`, value)
	return func(nth int) *caller {
		return httpCaller(p, nth, func(host string, _ int) []byte {
			return encodeRequest("POST", host, "/v1/sessions", key.Reveal(), body)
		})
	}, err
}

func wrongPasswords(_ context.Context, p *target) (callerFactory, error) {
	return func(nth int) *caller {
		return httpCaller(p, nth, func(host string, n int) []byte {
			body := fmt.Sprintf(`{"user":"guess%d-%d","password":"not the password"}`, nth, n)
			return encodeRequest("POST", host, "/v1/sessions", "", body)
		})
	}, nil
}

// unknownKeys asks forward auth about a key that was logged out, which needs a read index each time.
func unknownKeys(ctx context.Context, p *target) (callerFactory, error) {
	return withRevokedKey(ctx, p, "GET", forwardauth.Path)
}

// repeatedLogouts logs out a key that was logged out.
func repeatedLogouts(ctx context.Context, p *target) (callerFactory, error) {
	return withRevokedKey(ctx, p, "DELETE", "/v1/session")
}

func withRevokedKey(ctx context.Context, p *target, method, path string) (callerFactory, error) {
	key, err := p.stores[0].Create(ctx, "gone", "")
	if err == nil {
		err = p.stores[0].Logout(ctx, key)
	}
	return func(nth int) *caller {
		return httpCaller(p, nth, func(host string, _ int) []byte {
			return encodeRequest(method, host, path, key.Reveal(), "")
		})
	}, err
}

// abandonedRequests sends each request on a new connection, which it resets without waiting for the response.
func abandonedRequests(_ context.Context, p *target) (callerFactory, error) {
	return func(nth int) *caller {
		c := httpCaller(p, nth, func(host string, _ int) []byte { return encodeRequest("GET", host, "/v1/sessions", "", "") })
		c.read = c.abandon
		return c
	}, nil
}

// abandonedWrites is abandonedRequests for one user, who requests a password change from a subnet per connection.
func abandonedWrites(ctx context.Context, p *target) (callerFactory, error) {
	if err := p.addUser(ctx, "greedy", bystanderPassword); err != nil {
		return nil, err
	}
	key, err := p.stores[0].Create(ctx, "greedy", "")
	body := `{"password":"another long password","current_password":"not the password"}`
	return func(nth int) *caller {
		c := httpCaller(p, nth, func(host string, _ int) []byte {
			return encodeRequest("PATCH", host, "/v1/users/greedy", key.Reveal(), body)
		})
		c.source, c.read = loopbackSubnet(nth), c.abandon
		return c
	}, err
}

// unfinishedBodies starts logins and withholds their last byte.
func unfinishedBodies(_ context.Context, p *target) (callerFactory, error) {
	return func(nth int) *caller {
		return httpCaller(p, nth, func(host string, _ int) []byte {
			request := encodeRequest("POST", host, "/v1/sessions", "", `{"user":"slow","password":"never sent"}`)
			return request[:len(request)-1]
		})
	}, nil
}

// proxiedHeaders plays a reverse proxy that forwards one client's requests with too many header fields.
func proxiedHeaders(_ context.Context, p *target) (callerFactory, error) {
	request := fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: site\r\nX-Forwarded-For: 203.0.113.1\r\n", forwardauth.Path)
	for i := range 1500 {
		request = fmt.Appendf(request, "F%d: v\r\n", i)
	}
	request = append(request, "\r\n"...)
	return func(nth int) *caller {
		return &caller{address: p.apis[nth%len(p.apis)], request: func(int) []byte { return request }, read: httpResponse}
	}, nil
}

// mixedRequests guesses passwords on a third of its connections, and sends requests without a key on the others. Each
// connection has its own subnet, and all wait in the same few queues.
func mixedRequests(ctx context.Context, p *target) (callerFactory, error) {
	guesser, err := wrongPasswords(ctx, p)
	return func(nth int) *caller {
		c := httpCaller(p, nth, func(host string, _ int) []byte { return encodeRequest("GET", host, "/v1/sessions", "", "") })
		if nth/len(p.apis)%3 == 0 {
			c = guesser(nth)
		}
		c.source = loopbackSubnet(nth)
		return c
	}, err
}

// allCallers combines the floods of an application, a service and unauthenticated clients, which wait in different
// queues.
func allCallers(ctx context.Context, p *target) (callerFactory, error) {
	var kinds []callerFactory
	for _, prepare := range []func(context.Context, *target) (callerFactory, error){
		saves(20_000), blockedPops, abandonedCommands, nestedLogins, wrongPasswords, repeatedLogouts, unknownKeys,
	} {
		kind, err := prepare(ctx, p)
		if err != nil {
			return nil, err
		}
		kinds = append(kinds, kind)
	}
	return func(nth int) *caller { return kinds[nth%len(kinds)](nth / len(kinds)) }, nil
}

// allCallersAfter is allCallers for an application that has stored data, which must not make garbage collections long.
func allCallersAfter(fill func(context.Context, *target) error) func(context.Context, *target) (callerFactory, error) {
	return func(ctx context.Context, p *target) (callerFactory, error) {
		if err := p.setQuota(ctx, 480<<20); err != nil { // the default leaves no room for the sessions of saves
			return nil, err
		}
		if err := fill(ctx, p); err != nil {
			return nil, err
		}
		return allCallers(ctx, p)
	}
}
