package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// worstCase is a line of testdata/worst_cases.txt, which explains the notation.
type worstCase struct {
	line       string
	oneCommand bool // repeats the words in parentheses, instead of the command
}

func (c worstCase) String() string {
	if c.oneCommand {
		return c.line
	}
	return strings.NewReplacer("( ", "", " )", "").Replace(c.line)
}

// worstCases returns the cases of all commands, and fails if one has none.
func worstCases(t testing.TB) (cases []worstCase) {
	text, err := os.ReadFile("testdata/worst_cases.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	for _, command := range keyspace.Commands() {
		var own []worstCase
		for _, line := range lines {
			if name, _, _ := strings.Cut(line, " "); name != command.Name {
				continue
			}
			own = append(own, worstCase{line: line})
			if strings.Contains(line, "(") {
				own = append(own, worstCase{line: line, oneCommand: true})
			}
		}
		if len(own) == 0 {
			t.Errorf("add the most expensive uses of %s to fsm/testdata/worst_cases.txt", command.Name)
		}
		cases = append(cases, own...)
	}
	return cases
}

// worstCaseFixture is an application with the keys that worst cases use. They run in database 0, which reset copies
// from a database that FLUSHALL omits.
type worstCaseFixture struct {
	*shop
	size     int           // of the large keys
	limit    keyspace.Work // that a case fills
	random   *rand.Rand
	serial   int
	inScript bool // transactions are recorded like the commands of a script
}

var worstCaseKeys = strings.Fields(
	"list set hash zset lex stream list2 set2 zset2 ints fields scores names text string huge wide")

func newWorstCaseFixture(t testing.TB, size int, limit keyspace.Work) *worstCaseFixture {
	f := &worstCaseFixture{shop: newShop(t, fsm.Options{}), size: size, limit: limit, random: rand.New(rand.NewPCG(1, 2))}
	medium := int(limit / 6000)
	for template, n := range map[string]int{
		"rpush list ( $i )": size, "sadd set ( $i )": size, "hset hash ( $i 1 )": size, "zadd zset ( $i $i )": size,
		"zadd lex ( 0 $i )": size, "rpush list2 ( $i )": size / 10, "sadd set2 ( $i )": medium,
		"zadd zset2 ( $i $i )": medium, "sadd ints ( $i )": 512, "hset fields ( $i 1 )": 512,
		"zadd scores ( $i $i )": 512, "zadd names ( 0 $name )": medium / 16, "sadd text $64k": 1, "set string $1m": 1,
		"set huge 1" + strings.Repeat("7", 4900): 1,
	} {
		f.load(fsm.ScriptDatabase, template, n, 1000)
	}
	f.load(fsm.ScriptDatabase, "xadd wide 1 ( $i 1 )", medium, medium)
	f.loadStream()
	f.load(keyspace.SystemDatabase, "zadd "+keyspace.PubSubServers+" 0 node", 1, 1)
	f.load(keyspace.SystemDatabase, "hset "+keyspace.PubSubChannels+"node $64k 1 ( $i 1 )", 1000, 1000)
	f.load(keyspace.SystemDatabase, "hset "+keyspace.PubSubPatterns+"node $class 1 ( *$i 1 )", 100, 100)
	f.load(keyspace.SystemDatabase, "set "+keyspace.NotifySetting+" KEAn", 1, 1)
	return f
}

// load runs a template until $i has had n values, with up to perCommand in each command.
func (f *worstCaseFixture) load(db uint32, template string, n, perCommand int) {
	for f.serial = 0; f.serial < n; {
		op := f.operation(db, template, min(perCommand, n-f.serial))
		out := f.apply(transaction(int(f.index), op), 0).Outcomes[0]
		if out.Error != "" || keyspace.Kind(out.Replies[0].Kind) == keyspace.KindError {
			f.t.Fatalf("%.80s: %v", template, out)
		}
	}
}

// loadStream adds an entry for each member of the large keys, whose ID is 1-MEMBER.
func (f *worstCaseFixture) loadStream() {
	for f.serial = 0; f.serial < f.size; {
		tx := transaction(int(f.index))
		for range min(1000, f.size-f.serial) {
			tx.Operations = append(tx.Operations, f.operation(fsm.ScriptDatabase, "xadd stream ( 1-$i ) field value", 1))
		}
		if out := f.apply(tx, 0).Outcomes[0]; out.Error != "" {
			f.t.Fatal(out.Error)
		}
	}
}

// reset restores the keys that a case uses.
func (f *worstCaseFixture) reset(c worstCase) {
	for f.exec(operation(fsm.OpDeleteSessions)).Replies[0].Int != 0 {
	}
	f.clock += contract.TombstoneLifetime.Milliseconds() // or tombstones would suppress the writes of the next case
	f.done(operation("flushdb"))
	for _, key := range worstCaseKeys {
		op := operation("copy", key, key, "db", "0")
		op.Db = fsm.ScriptDatabase
		f.done(op)
	}
	uses := func(words ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(c.line, word) })
	}
	if uses("$key", "scan 0", "keys", "randomkey") {
		f.load(0, "mset ( $key 1 )", f.keyCount("$key"), 500)
	}
	if uses("$session", "scan 4", "keys", "flush") {
		f.load(0, "mset ( $session $1k )", f.keyCount("$session"), 200)
		if f.dryRun(f.operation(0, "exists $session", 1)).Replies[0].Int != 1 {
			f.t.Fatalf("%v: its sessions were not stored", c)
		}
	}
	if uses("$cart") {
		f.load(0, "hset $cart"+cartFields, f.keyCount("$cart"), 1)
	}
	for word, template := range collectionSessions {
		if uses(word) {
			f.loadCopies(word, template, 100)
		}
	}
	if uses("$packed") {
		f.loadCopies("$packed", "zadd original ( $i $100 )", 8)
	}
}

// collectionSessions has the commands that build the session keys which are slowest to decode.
var collectionSessions = map[string]string{
	"$list": "rpush original ( $i )", "$set": "sadd original ( $i )", "$zset": "zadd original ( $tiny $i )",
	"$stream": "xadd original 1 ( " + strings.Repeat("$empty ", 100) + ")",
}

// loadCopies builds a collection, and copies it to all keys that a variable stands for.
func (f *worstCaseFixture) loadCopies(word, template string, elements int) {
	f.load(0, template, elements, elements)
	f.load(0, "copy original "+word, f.keyCount(word), 1)
}

var cartFields = func() (fields string) {
	for i := range 20 {
		fields += fmt.Sprintf(" field%d value", i)
	}
	return fields
}()

// keyCount returns how many keys of a kind exist: about as many as a transaction can change.
func (f *worstCaseFixture) keyCount(word string) int {
	if word == "$key" || word == "$packed" {
		return int(f.limit / 4000)
	}
	return min(int(f.limit/10_000), 1024) // FLUSHDB rejects more sessions
}

// operation expands a template, with n copies of the words in parentheses.
func (f *worstCaseFixture) operation(db uint32, template string, n int) *fsmpb.Operation {
	before, rest, _ := strings.Cut(template, "(")
	group, after, _ := strings.Cut(rest, ")")
	words := f.expand(nil, strings.Fields(before))
	repeated := strings.Fields(group)
	for range n {
		words = f.expand(words, repeated)
		f.serial++
	}
	words = f.expand(words, strings.Fields(after))
	op := operation(words[0], words[1:]...)
	op.Db = db
	if db == keyspace.SystemDatabase {
		return op
	}
	for _, i := range keyspace.Lookup(op.Name).KeyIndexes(words[1:]) {
		if name := words[1+i]; strings.HasPrefix(name, "sess") {
			op.SessionKeys = append(op.SessionKeys, uint32(i))
			op.Hints = append(op.Hints, &fsmpb.OwnerHint{Arg: uint32(i), Owner: "shop/" + name})
		}
	}
	return op
}

var worstCaseConstants = map[string]string{
	"$1k": randomText(1 << 10), "$64k": strings.Repeat("a", 1<<16-1), "$1m": strings.Repeat("\x55", 1<<20),
	"$slow1k": shortMatches(1 << 10), "$slow16k": shortMatches(16_000),
	"$empty": "",
	"$glob":  "*" + strings.Repeat("a", 60) + "b",
	"$class": "*[" + strings.Repeat("b-c", 20) + "]",
	"$tiny":  "7.4109846876186981626485318930233205854758970392148714663837852375101326090531e-324",
}

// shortMatches returns pieces of phrases that recur in the dictionary of package compress. Most are just too short for
// a match, and the others keep the search from advancing in larger steps.
func shortMatches(n int) string {
	const phrases = "org.springframework.security.core.Authentication Ljava/lang/String;Symfony\\Component\\Security"
	random := rand.New(rand.NewPCG(5, 6))
	var text []byte
	for len(text) < n {
		for _, length := range []int{5, 5, 5, 6} {
			text = append(text, phrases[random.IntN(len(phrases)-length):][:length]...)
		}
	}
	return string(text[:n])
}

func randomText(n int) string {
	random, text := rand.New(rand.NewPCG(3, 4)), make([]byte, n)
	for i := range text {
		text[i] = byte('a' + random.IntN(26))
	}
	return string(text)
}

func (f *worstCaseFixture) expand(words, template []string) []string {
	for _, word := range template {
		if i := strings.IndexByte(word, '$'); i >= 0 {
			word = word[:i] + f.valueOf(word[i:])
		}
		words = append(words, word)
	}
	return words
}

func (f *worstCaseFixture) valueOf(variable string) string {
	if constant, ok := worstCaseConstants[variable]; ok {
		return constant
	}
	switch variable {
	case "$i":
		return strconv.Itoa(f.serial)
	case "$m":
		return strconv.Itoa(f.random.IntN(f.size))
	case "$small":
		return strconv.Itoa(f.random.IntN(512))
	case "$absent":
		return strconv.Itoa(f.random.IntN(f.size)) + "-" + strconv.Itoa(f.serial)
	case "$name":
		return worstCaseConstants["$1k"] + strconv.Itoa(f.serial)
	case "$100":
		return fmt.Sprintf("%0100d", f.serial)
	case "$key", "$packed":
		return variable[1:] + strconv.Itoa(f.serial%f.keyCount(variable))
	case "$session", "$cart", "$list", "$set", "$zset", "$stream":
		return "sess" + variable[1:] + strconv.Itoa(f.serial%f.keyCount(variable))
	case "$new":
		return "new" + strconv.Itoa(f.serial)
	case "$login":
		return "sesslogin" + strconv.Itoa(f.serial)
	}
	percent, err := strconv.Atoi(strings.TrimSuffix(variable[1:], "%"))
	if err != nil {
		f.t.Fatalf("unknown variable %s", variable)
	}
	return strconv.Itoa(f.size * percent / 100)
}

func (f *worstCaseFixture) transaction(c worstCase, n int) *fsmpb.Transaction {
	f.serial = 0
	f.ids++
	commands, words := n, 1
	if c.oneCommand {
		commands, words = 1, n
	}
	tx := transaction(f.ids)
	for range commands {
		tx.Operations = append(tx.Operations, f.operation(0, c.line, words))
	}
	if f.inScript {
		f.recordAsScript(tx)
	}
	return tx
}

// recordAsScript gives a transaction the time, the digest and thus the limit of one with scripts.
func (f *worstCaseFixture) recordAsScript(tx *fsmpb.Transaction) {
	operations := tx.Operations
	tx.Operations = nil
	draft := f.m.NewSpeculativeTx(fsm.LocalRunOptions{Key: keyOf(f.key), NowMS: f.clock})
	defer draft.Close()
	draft.Begin(tx, nil)
	for _, op := range operations {
		op.InScript = true
		if _, err := draft.Run(op); err != nil {
			break // the dry run fails at the same operation
		}
	}
	draft.End()
}

// fill returns a transaction of the case that comes close to the fixture's limit, or else has one repetition.
func (f *worstCaseFixture) fill(c worstCase) *fsmpb.Transaction {
	const maxRounds, maxBytes = 6, 8 << 20 // a node accepts no larger transaction
	best := f.transaction(c, 1)
	fits, tooMany := 0, maxBytes/best.SizeVT()+2
	if c.oneCommand {
		tooMany = maxBytes
	}
	for n, round := 1, 0; n > fits && round < maxRounds; round++ {
		tx := f.transaction(c, n)
		d := f.dryRunUnlocked(tx)
		if d.Err != nil || d.Work > f.limit || tx.SizeVT() > maxBytes {
			tooMany, n = n, fits+(n-fits)*2/3
			continue
		}
		best, fits = tx, n
		if d.Work > f.limit*9/10 {
			break
		}
		n = min(int(keyspace.Work(n)*f.limit*97/100/d.Work), 200*n, (fits+3*tooMany)/4)
	}
	return best
}

// appliedCase is what applying a transaction took.
type appliedCase struct {
	*fsmpb.TransactResult
	work keyspace.Work
	cpu  time.Duration
	hold time.Duration // the longest part of cpu with the state's lock
}

// stage returns the entry that applies a transaction. If that needs chunks, it applies all but the last. maxWork is as
// in fsmpb.Transact.
func (f *worstCaseFixture) stage(tx *fsmpb.Transaction, maxWork keyspace.Work) (entry []byte) {
	c := transact(&fsmpb.Transact{
		Caller: callerKey(f.key), Transactions: []*fsmpb.Transaction{tx}, MaxWork: uint64(maxWork),
	})
	if c.SizeVT() <= fsm.MaxChunkBytes {
		return encode(f.t, f.clock, c)
	}
	encoded, _ := c.MarshalVT()
	id, offset := f.index, 0
	for data := range slices.Chunk(encoded, fsm.MaxChunkBytes) {
		if entry != nil {
			f.applyEntry(entry)
		}
		entry = encode(f.t, f.clock,
			chunk(&fsmpb.Chunk{Id: id, Offset: uint32(offset), Total: uint32(len(encoded)), Data: data}))
		offset += len(data)
	}
	return entry
}

func (f *worstCaseFixture) applyEntry(entry []byte) appliedCase {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	f.index++
	var lockedAt, hold time.Duration
	f.m.ObserveApplyLock(func() { lockedAt = threadTime() }, func() { hold = max(hold, threadTime()-lockedAt) })
	began := threadTime()
	applied, err := f.m.Apply(f.index, term, entry)
	cpu := threadTime() - began
	if err != nil {
		f.t.Fatal(err)
	}
	return appliedCase{applied.Batches[0].Results[0].GetTransact(), applied.Work, cpu, hold}
}

func (f *worstCaseFixture) apply(tx *fsmpb.Transaction, maxWork keyspace.Work) appliedCase {
	return f.applyEntry(f.stage(tx, maxWork))
}

func allocatedBytes() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

// Allocated bytes are a deterministic witness of work that a command does without charging for it. The test is not
// parallel, so that they are its own.
func TestWorstCases_AreCharged(t *testing.T) {
	const limit, maxBytesPerUnit, fixedBytes = 1_000_000, 6, 64 << 10
	f := newWorstCaseFixture(t, 5000, limit)
	for _, c := range worstCases(t) {
		f.reset(c)
		tx := f.fill(c)
		d := f.dryRunUnlocked(tx)
		if d.Err != nil {
			t.Fatalf("%v: %v", c, d.Err)
		}
		if r := d.Replies[0]; r.Kind == keyspace.KindError {
			t.Errorf("%v: %s", c, r.Str)
		}
		if got := f.apply(tx, d.Work/2); !got.NeedsMoreWork || got.work != d.Work/2 {
			t.Errorf("%v: with half of its %d units, it spent %d and was not left undone", c, d.Work, got.work)
		}
		entry := f.stage(tx, d.Work)
		before := allocatedBytes()
		got := f.applyEntry(entry)
		bytes := allocatedBytes() - before
		if len(got.Outcomes) != 1 || got.Outcomes[0].Error != "" {
			t.Errorf("%v: the %d units of its dry run did not suffice: %v", c, d.Work, got.TransactResult)
		}
		if bytes > maxBytesPerUnit*uint64(got.work)+fixedBytes {
			t.Errorf("%v: allocated %d bytes for %d units", c, bytes, got.work)
		}
	}
}

// Encoding allocates, and an overwrite of the same size otherwise hardly does. The test is not parallel, as above.
func TestTransact_EncodesManySessionsWithoutLock(t *testing.T) {
	const sessions, sessionBytes = 50, 16_000
	f := newWorstCaseFixture(t, 10, fsm.MaxWork)
	c := worstCase{line: "mset ( $login $slow16k )", oneCommand: true}
	f.apply(f.transaction(c, sessions), 0)
	entry := f.stage(f.transaction(c, sessions), 0)

	var atLock, inCommit uint64
	f.m.ObserveApplyLock(func() { atLock = allocatedBytes() }, func() { inCommit = allocatedBytes() - atLock })
	applied, err := f.m.Apply(f.index+1, term, entry)
	if err != nil {
		t.Fatal(err)
	}
	if got := applied.Batches[0].Results[0].GetTransact().Outcomes[0].Error; got != "" {
		t.Fatal(got)
	}
	if limit := uint64(sessions * sessionBytes / 2); inCommit > limit {
		t.Errorf("the last hold of the lock allocated %d bytes, want at most %d", inCommit, limit)
	}
}

// BenchmarkWorstCases applies each worst case at the work limit, on collections of a million elements. Run it with
// -benchtime 1x; with -v it prints each case.
//
// max-entry-ms is the processor time of the slowest entry, and max-hold-ms that of the longest hold of the state's
// lock. For these and the times per unit, a slow case is repeated, and its fastest run counts. max-noisy-hold-ms is the
// longest hold of all runs, with its page faults and its assists to the garbage collector.
func BenchmarkWorstCases(b *testing.B) { benchmarkWorstCases(b, false) }

// BenchmarkWorstCasesInScripts is BenchmarkWorstCases for the commands of a script, which have a higher limit.
func BenchmarkWorstCasesInScripts(b *testing.B) { benchmarkWorstCases(b, true) }

func benchmarkWorstCases(b *testing.B, inScript bool) {
	var entry, longest, noisy time.Duration
	var slowest worstCase
	var perUnit []float64
	for b.Loop() {
		f := newWorstCaseFixture(b, 1_000_000, fsm.MaxWork)
		if inScript {
			f.inScript, f.limit = true, fsm.MaxWorkOf(&fsmpb.Transaction{NowMs: 1})
		}
		for _, c := range worstCases(b) {
			runs := f.measure(c)
			got := runs[0]
			for _, run := range runs {
				noisy = max(noisy, run.hold)
			}
			entry = max(entry, got.cpu)
			if got.hold > longest {
				longest, slowest = got.hold, c
			}
			ns := float64(got.cpu) / float64(got.work)
			if got.work > fsm.MaxWork/10 {
				perUnit = append(perUnit, ns)
			}
			if testing.Verbose() {
				fmt.Printf("%6.1f ms %6.1f ms locked %9d units %5.2f ns/unit  %v  %.8s\n",
					got.cpu.Seconds()*1000, got.hold.Seconds()*1000, got.work, ns, c, got.Outcomes[0].Error)
			}
		}
	}
	slices.Sort(perUnit)
	b.Logf("slowest: %v", slowest)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(entry.Seconds()*1000, "max-entry-ms")
	b.ReportMetric(longest.Seconds()*1000, "max-hold-ms")
	b.ReportMetric(noisy.Seconds()*1000, "max-noisy-hold-ms")
	b.ReportMetric(perUnit[len(perUnit)-1], "max-ns/unit")
	b.ReportMetric(perUnit[len(perUnit)/2], "median-ns/unit")
}

// measure applies a case, up to three times while it is much slower than its units predict. The fastest run is first.
func (f *worstCaseFixture) measure(c worstCase) (runs []appliedCase) {
	f.reset(c)
	tx := f.fill(c)
	for {
		got := f.apply(tx, 0)
		runs = append(runs, got)
		if got.cpu <= got.work.Duration()*3/2 || len(runs) == 3 {
			break
		}
		if len(runs) == 2 && min(runs[0].cpu, got.cpu) > f.limit.Duration()*7/4 {
			runtime.GC() // the last run reuses pages, and no collection is in progress
		}
		f.reset(c)
		if f.inScript { // the replies may differ now
			f.recordAsScript(tx)
		}
	}
	slices.SortFunc(runs, func(a, b appliedCase) int { return cmp.Compare(a.cpu, b.cpu) })
	return runs
}
