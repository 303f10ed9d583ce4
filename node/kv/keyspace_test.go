package kv_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

var operator = contract.Call{Operator: true}

// scenario interprets one section of a file in testdata/keyspace, whose README.md has the notation.
type scenario struct {
	t           *testing.T
	s           *nodetest.Server
	app         session.Application
	conn, other contract.Keyspace
	watches     []contract.WatchedKey
	messages    []string
	index       uint64
	readIndexes int64
	key         session.Key
	backup      bytes.Buffer
}

func TestKeyspace_Scenarios(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("testdata/keyspace/*.txt")
	if len(files) == 0 {
		t.Fatal("no scenarios")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, section := range strings.Split(string(text), "== ")[1:] {
			lines := strings.Split(strings.TrimSpace(section), "\n")
			t.Run(lines[0], func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runScenario(t, lines[1:]) }) })
		}
	}
}

func runScenario(t *testing.T, lines []string) {
	sc := &scenario{t: t, s: nodetest.New(t, nodetest.Options{PendingTouches: 2000})} // half for one application
	sc.app = session.Application{Name: "shop", SessionPatterns: []string{"s:{id}"}, UserField: "user"}
	created, err := sc.s.CreateApplication(t.Context(), operator, sc.app)
	sc.ok(err)
	sc.key = created.Key
	sc.connect()
	for _, line := range lines {
		step, want, checked := strings.Cut(line, " => ")
		got := sc.step(step)
		if (checked && !keyspace.Match(strings.NewReplacer(`[`, `\[`, `\`, `\\`).Replace(want), got)) ||
			(!checked && strings.HasPrefix(got, "-")) {
			t.Fatalf("%s: got %.300s", line, got)
		}
	}
}

func (sc *scenario) connect() {
	conn, err := sc.s.OpenKeyspace(sc.t.Context(), contract.Call{Key: sc.key}, "")
	sc.ok(err)
	sc.conn, sc.other = conn, conn.Clone()
	sc.t.Cleanup(conn.Listen(func(e contract.KeyspaceEvent) {
		sc.messages = append(sc.messages,
			e.Channel+" "+e.Message)
	}))
}

func (sc *scenario) ok(err error) {
	sc.t.Helper()
	if err != nil {
		sc.t.Fatal(err)
	}
}

func (sc *scenario) step(line string) (result string) {
	ctx := sc.t.Context()
	var err error
	switch directive, arg, _ := strings.Cut(line, " "); directive {
	case "#":
	case "@pass":
		d, _ := time.ParseDuration(arg)
		synctest.Wait()
		err = sc.s.Log.Advance(d)
	case "@stall":
		d, _ := time.ParseDuration(arg)
		sc.s.Log.Stall(d)
	case "@repeat":
		count, rest, _ := strings.Cut(arg, " ")
		n, _ := strconv.Atoi(count)
		for i := range n {
			result = sc.step(strings.ReplaceAll(rest, "$i", strconv.Itoa(i)))
		}
	case "@connect":
		sc.connect()
	case "@other":
		return sc.exec(sc.other, arg, nil)
	case "@watch":
		sc.watches, err = sc.conn.Watch(ctx, 0, strings.Fields(arg))
	case "@exec":
		return sc.exec(sc.conn, arg, sc.watches)
	case "@revoke":
		_, err = sc.s.RevokeUserSessions(ctx, operator, "shop/"+arg, session.UserSessionFilter{})
	case "@revokeall":
		_, err = sc.s.RevokeSessions(ctx, operator, session.Filter{Application: "shop"})
	case "@app":
		sc.configure(strings.Cut(arg, " "))
	case "@backup":
		sc.saveBackup()
	case "@disable":
		_, err = sc.s.UpdateUser(ctx, operator, "shop/"+arg, session.UserChange{Disabled: new(true)})
	case "@restore":
		if arg == "elsewhere" {
			now := sc.s.Now()
			sc.s = nodetest.New(sc.t, nodetest.Options{})
			err = sc.s.Log.Advance(now.Sub(sc.s.Now()))
		}
		sc.restore(session.RestoreOptions{Sessions: session.KeepSessions})
		sc.connect()
	case "@reads":
		before := sc.readIndexes
		sc.readIndexes = sc.s.Log.ReadIndexes()
		return fmt.Sprint(sc.readIndexes - before)
	case "@pending":
		return fmt.Sprint(sc.s.PendingTouches())
	case "@pipeline":
		return sc.pipeline(strings.Split(arg, " | "))
	case "@policy":
		field, value, _ := strings.Cut(arg, " ")
		d, _ := time.ParseDuration(value)
		changes := map[string]session.PolicyChange{
			"window": {TouchWindow: &d}, "idle": {IdleTimeout: &d}, "absolute": {AbsoluteLifetime: &d},
		}
		_, err = sc.s.PatchPolicy(ctx, operator, sc.conn.Application().Policy, changes[field])
	case "@users", "@incidents", "@messages", "@entries", "@show", "@notes":
		return fmt.Sprint(sc.inspect(directive))
	default:
		return sc.exec(sc.conn, line, nil)
	}
	sc.ok(err)
	return result
}

func (sc *scenario) inspect(what string) (all []string) {
	time.Sleep(time.Second) // virtual time, in which touches and incidents are replicated
	switch what {
	case "@users":
		list, err := sc.s.ListSessions(sc.t.Context(), operator, session.Filter{Application: "shop"}, session.PageRequest{})
		sc.ok(err)
		for _, s := range list.Items {
			all = append(all, "<"+strings.TrimPrefix(s.User, "shop/")+">")
		}
	case "@incidents":
		for _, i := range sc.conn.Application().Usage.Incidents {
			all = append(all, fmt.Sprintf("%s/%s/%d", i.Kind, i.Detail, i.Count))
		}
	case "@show":
		a, _, err := sc.s.GetApplication(sc.t.Context(), operator, "shop")
		sc.ok(err)
		all = append([]string{"<" + a.Framework + ">"}, a.Warnings...)
	case "@notes":
		a, _, err := sc.s.GetApplication(sc.t.Context(), operator, "shop")
		sc.ok(err)
		all = append([]string{strconv.Itoa(a.Usage.SessionsWithoutTTL)}, a.Notes...)
	case "@messages":
		all, sc.messages = sc.messages, nil
	case "@entries":
		all, sc.index = []string{fmt.Sprint(sc.s.Log.AppliedIndex() - sc.index)}, sc.s.Log.AppliedIndex()
	}
	return all
}

func (sc *scenario) configure(setting, value string, _ bool) {
	switch setting {
	case "patterns":
		sc.app.SessionPatterns = strings.Fields(value)
	case "framework":
		sc.app.Framework, sc.app.UserField = value, ""
	case "field":
		sc.app.UserField = value
	case "memory":
		sc.app.MaxMemoryBytes, _ = strconv.ParseInt(value, 10, 64)
	case "eviction":
		sc.app.Eviction = session.Eviction(value)
	case "scripts":
		sc.app.ScriptsDisabled = value == "off"
	default:
		sc.t.Fatalf("unknown setting %q", setting)
	}
	_, _, err := sc.s.UpdateApplication(sc.t.Context(), operator, sc.app.Name, sc.app.AsChange())
	sc.ok(err)
}

func (sc *scenario) saveBackup() {
	synctest.Wait() // for the reclassification that follows the detection of a profile
	saved, err := sc.s.Backup(sc.t.Context(), operator)
	sc.ok(err)
	sc.ok(saved.WriteBackup(&sc.backup))
	saved.Release()
}

func (sc *scenario) restore(o session.RestoreOptions) {
	_, err := sc.s.Restore(sc.t.Context(), operator, &sc.backup, o)
	sc.ok(err)
}

func (sc *scenario) exec(conn contract.Keyspace, line string, watches []contract.WatchedKey) string {
	tx := contract.Transaction{Watches: watches}
	for command := range strings.SplitSeq(line, " ; ") {
		words, db := splitWords(command), 0
		if slices.Contains(words, keyspace.NotifySetting) {
			db = keyspace.SystemDatabase
		}
		tx.Commands = append(tx.Commands, contract.Command{DB: db, Name: words[0], Args: words[1:]})
	}
	switch r := conn.Exec(sc.t.Context(), []contract.Transaction{tx})[0]; {
	case r.Err != nil:
		return "-" + r.Err.Error()
	case r.Aborted:
		return "aborted"
	case len(r.Replies) == 1:
		return keyspacetest.Format(r.Replies[0])
	default:
		return keyspacetest.Format(keyspace.Array(r.Replies...))
	}
}

func (sc *scenario) pipeline(commands []string) string {
	var txs []contract.Transaction
	for _, command := range commands {
		words := splitWords(command)
		txs = append(txs, contract.Transaction{Commands: []contract.Command{{Name: words[0], Args: words[1:]}}})
	}
	var replies []keyspace.Reply
	for len(replies) < len(txs) {
		for _, r := range sc.conn.Exec(sc.t.Context(), txs[len(replies):]) {
			sc.ok(r.Err)
			replies = append(replies, r.Replies[0])
		}
	}
	return keyspacetest.Format(keyspace.Array(replies...))
}

func splitWords(command string) (words []string) {
	for i, part := range strings.Split(command, "`") {
		if i%2 == 1 {
			words = append(words, part)
			continue
		}
		for word := range strings.FieldsSeq(part) {
			filler, count, _ := strings.Cut(word, "*")
			if n, err := strconv.Atoi(count); err == nil && (filler == "x" || filler == "!") {
				word = strings.Repeat(filler, n)
			} else if word == "<10k>" {
				word = `{"cart":"` + strings.Repeat("!", 10_000) + `"}`
			} else if word[0] == '<' {
				word = `{"user":"` + strings.Trim(word, "<>") + `"}`
			}
			words = append(words, word)
		}
	}
	return words
}

// Session libraries clear their store with KEYS and one DEL, however many keys there are.
func TestKeyspace_ListsAndDeletesMoreKeysThanFitIntoATransaction(t *testing.T) {
	t.Parallel()
	const commands, perCommand = 5, 2000
	var lines, keys []string
	for range commands {
		mset := "mset"
		for range perCommand {
			keys = append(keys, fmt.Sprint("k", len(keys)))
			mset += " " + keys[len(keys)-1] + " 1"
		}
		lines = append(lines, mset)
	}
	del := "del " + strings.Join(keys, " ")
	lines = append(lines,
		"@entries",
		"exists "+strings.Join(slices.Repeat(keys, 4), " ")+" => 40000", `keys k9999* => ["k9999"]`, "@entries => [0]",
		"exists "+strings.Join(keys[:5000], " ")+" => 5000", "@entries => [1]", // it is atomic
		"incr n ; "+del+" => -TOOLARGE *", del+" missing => 10000", "dbsize => 0")
	synctest.Test(t, func(t *testing.T) { runScenario(t, lines) })
}
