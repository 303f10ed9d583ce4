package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	fsmentry "github.com/hydrastore/hydrastore/fsm/internal/entry"
	"github.com/hydrastore/hydrastore/session"
)

// unknownField is a field of a later release.
var unknownField = protowire.AppendVarint(protowire.AppendTag(nil, 900, protowire.VarintType), 1)

// wantStop applies an entry that must stop the node and change nothing.
func wantStop(t *testing.T, m *fsm.Machine, data []byte, sentence string) {
	t.Helper()
	before := snapshotOf(t, m)
	_, err := m.Apply(m.Index()+1, term, data)
	if err == nil || !strings.Contains(err.Error(), sentence) {
		t.Fatalf("got error %v, want one with %q", err, sentence)
	}
	if !bytes.Equal(snapshotOf(t, m), before) {
		t.Fatalf("%v: the state has changed", err)
	}
}

// wantNotSubmitted checks that a node would not have submitted the only command of an entry.
func wantNotSubmitted(t *testing.T, m *fsm.Machine, entry *fsmpb.Entry, want session.Code) {
	t.Helper()
	if err := m.ValidateCommand(entry.Batches[0].Commands[0]); err == nil || session.CodeOf(err) != want {
		t.Fatalf("validate %v: got %v, want %s", entry, err, want)
	}
}

func TestValidateCommand_RequiresTheFormatLevel(t *testing.T) {
	t.Parallel()
	upgraded, behind := fsm.New(fsm.Options{}), fsm.New(fsm.Options{})
	upgraded.SetFormatLevel(fsm.SupportedFormatLevel)
	behind.SetFormatLevel(0) // every command is newer than that
	for _, step := range slices.Concat(goldenSteps(), goldenMigration()) {
		if err := upgraded.ValidateCommand(step.command); err != nil {
			t.Errorf("%s: %v", step.name, err)
		}
		err := behind.ValidateCommand(step.command)
		if session.CodeOf(err) != session.CodeConflict || !strings.Contains(err.Error(), "uses field Command.") {
			t.Errorf("%s before the upgrade: got %v, want a conflict that names the command", step.name, err)
		}
	}
}

func marshal(t *testing.T, m proto.Message) []byte {
	t.Helper()
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// goldenDatum is an entry of a golden history, and the machine that has applied all of that history.
type goldenDatum struct {
	m     *fsm.Machine
	entry []byte
}

func goldenData(t *testing.T) (all []goldenDatum) {
	for _, l := range goldenLogs(t, func(string, []byte, *fsmpb.Result) {}) {
		for _, entry := range l.entries {
			all = append(all, goldenDatum{l.m, entry})
		}
	}
	return all
}

// An unknown field in any message of any command stops the node.
func TestDecode_UnknownFieldStopsNode(t *testing.T) {
	t.Parallel()
	visited := map[protoreflect.FullName]bool{}
	for _, golden := range goldenData(t) {
		data := golden.entry
		count := 0
		walk(decode(t, data).ProtoReflect(), func(protoreflect.Message) { count++ })
		for target := range count {
			entry, at := decode(t, data), 0
			walk(entry.ProtoReflect(), func(m protoreflect.Message) {
				if at == target {
					m.SetUnknown(unknownField)
					visited[m.Descriptor().FullName()] = true
				}
				at++
			})
			for _, b := range entry.Batches {
				b.Commands[0].Ignorable = false
			}
			wantStop(t, golden.m, marshal(t, entry), "does not know")
			if target >= 2 { // neither the entry nor its batch
				wantNotSubmitted(t, golden.m, entry, session.CodeInternal)
			}
		}
	}
	messages := fsmpb.File_fsm_proto.Messages()
	for i := range messages.Len() {
		name := messages.Get(i).FullName()
		results := "Result Rejection SessionState Successor TransactResult Outcome LoadedSession Reply"
		if !visited[name] && !slices.Contains(strings.Fields(results), string(name.Name())) {
			t.Errorf("no golden step holds a %s", name)
		}
	}
}

// Invalid UTF-8 in any string of any command stops the node, as it would with any other protobuf decoder.
func TestDecode_InvalidUTF8StopsNode(t *testing.T) {
	t.Parallel()
	broken := map[protoreflect.FullName]bool{}
	for _, golden := range goldenData(t) {
		data := golden.entry
		count := 0
		walkStrings(decode(t, data).ProtoReflect(), func(protoreflect.FullName, func(string)) { count++ })
		for target := range count {
			entry, at := decode(t, data), 0
			walkStrings(entry.ProtoReflect(), func(name protoreflect.FullName, set func(string)) {
				if at == target {
					set("a\xffn")
					broken[name] = true
				}
				at++
			})
			if entry.Batches[0].Commands[0].Kind == nil {
				continue // its other fields are ignored
			}
			bytes, err := entry.MarshalVT() // proto.Marshal rejects invalid UTF-8
			if err != nil {
				t.Fatal(err)
			}
			wantStop(t, golden.m, bytes, "not UTF-8")
			if target >= 1 { // not the batch's origin
				wantNotSubmitted(t, golden.m, entry, session.CodeInvalid)
			}
		}
	}
	messages := fsmpb.File_fsm_proto.Messages()
	for i := range messages.Len() {
		m := messages.Get(i)
		for j := range m.Fields().Len() {
			f := m.Fields().Get(j)
			if f.Kind() == protoreflect.StringKind && !broken[f.FullName()] && m.Name() != "Result" && m.Name() != "Rejection" &&
				m.Name() != "SessionState" && m.Name() != "Outcome" {
				t.Errorf("no golden step has a %s", f.FullName())
			}
		}
	}
}

// walkStrings visits every non-empty string in m.
func walkStrings(m protoreflect.Message, visit func(name protoreflect.FullName, set func(string))) {
	walk(m, func(m protoreflect.Message) {
		for i := range m.Descriptor().Fields().Len() {
			f := m.Descriptor().Fields().Get(i)
			if f.Kind() != protoreflect.StringKind || !m.Has(f) {
				continue
			}
			if !f.IsList() {
				visit(f.FullName(), func(text string) { m.Set(f, protoreflect.ValueOfString(text)) })
				continue
			}
			list := m.Get(f).List()
			for j := range list.Len() {
				visit(f.FullName(), func(text string) { list.Set(j, protoreflect.ValueOfString(text)) })
			}
		}
	})
}

func decode(t *testing.T, data []byte) *fsmpb.Entry {
	t.Helper()
	var entry fsmpb.Entry
	if err := proto.Unmarshal(data, &entry); err != nil {
		t.Fatal(err)
	}
	return &entry
}

// walk visits m and all messages in it.
func walk(m protoreflect.Message, visit func(protoreflect.Message)) {
	visit(m)
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		if f.Message() == nil || !m.Has(f) {
			continue
		}
		if !f.IsList() {
			walk(m.Get(f).Message(), visit)
			continue
		}
		for j := range m.Get(f).List().Len() {
			walk(m.Get(f).List().Get(j).Message(), visit)
		}
	}
}

func TestDecode_InvalidEntriesStopNode(t *testing.T) {
	t.Parallel()
	unknown := &fsmpb.Command{}
	unknown.ProtoReflect().SetUnknown(unknownField)
	entry := func(change func(*fsmpb.Entry)) []byte {
		e := &fsmpb.Entry{
			FormatLevel: 1,
			ClockMs:     start,
			Epoch:       term,
			Batches:     []*fsmpb.Batch{{Commands: []*fsmpb.Command{create(trustedLogin(1, "ann"))}}},
		}
		change(e)
		return marshal(t, e)
	}
	for name, c := range map[string]struct {
		data     []byte
		sentence string
	}{
		"garbage":  {[]byte("\xff\xfe garbage"), "no protobuf entry"},
		"empty":    {nil, "format level 0"},
		"cut off":  {entry(func(*fsmpb.Entry) {})[:20], "no protobuf entry"},
		"too long": {make([]byte, fsmentry.MaxBytes+1), "at most"},
		"level 0":  {entry(func(e *fsmpb.Entry) { e.FormatLevel = 0 }), "format level 0"},
		"later level": {entry(func(e *fsmpb.Entry) { e.FormatLevel = fsm.SupportedFormatLevel + 1 }),
			"install a newer release"},
		"negative clock": {entry(func(e *fsmpb.Entry) { e.ClockMs = -1 }), "clock"},
		"endless clock":  {entry(func(e *fsmpb.Entry) { e.ClockMs = fsm.MaxClockMS + 1 }), "clock"},
		"too many ends":  {entry(func(e *fsmpb.Entry) { e.MaxRemovals = fsmentry.MaxRemovals + 1 }), "at most 4096"},
		"unknown command": {entry(func(e *fsmpb.Entry) { e.Batches[0].Commands = append(e.Batches[0].Commands, unknown) }),
			"does not know"},
		"raise too far": {entry(func(e *fsmpb.Entry) {
			e.Batches[0].Commands = append(e.Batches[0].Commands, &fsmpb.Command{Kind: &fsmpb.Command_SetFormatLevel{
				SetFormatLevel: &fsmpb.SetFormatLevel{Level: fsm.SupportedFormatLevel + 1}}})
		}), "install a newer release"},
		"too many commands": {entry(func(e *fsmpb.Entry) {
			e.Batches[0].Commands = make([]*fsmpb.Command, fsmentry.MaxCommands+1)
			for i := range e.Batches[0].Commands {
				e.Batches[0].Commands[i] = &fsmpb.Command{Ignorable: true}
			}
		}), "commands"},
		"broken text": {bytes.Replace(entry(func(*fsmpb.Entry) {}), []byte("ann"), []byte("a\xffn"), 1), "no protobuf entry"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(create(trustedLogin(9, "bob")))
			wantStop(t, l.m, c.data, c.sentence)
		})
	}
}

func TestDecode_SkipsIgnorableCommand(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	c := &fsmpb.Command{Ignorable: true}
	c.ProtoReflect().SetUnknown(unknownField)
	results := l.apply(c, create(trustedLogin(1, "ann"))).Batches[0].Results
	if results[0].Rejection != nil || results[0].Payload != nil || results[1].GetSession() == nil {
		t.Fatalf("got %v", results)
	}
}

func TestApply_IgnoresOtherEpoch(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	data := encode(t, start+3600_000, revokeKey(1), create(trustedLogin(2, "bob")))
	applied, err := l.m.Apply(l.index+1, term+1, data)
	if err != nil || !applied.Ignored || applied.Batches != nil || applied.ClockMS != start {
		t.Fatalf("got %+v, %v", applied, err)
	}
	if _, ok := l.m.SessionByKey(keyOf(1)); !ok {
		t.Fatal("it was applied")
	}
	if _, ok := l.m.SessionByKey(keyOf(2)); ok || l.m.ClockMS() != start || l.m.Index() != l.index+1 {
		t.Fatalf("it was applied: clock %d, index %d", l.m.ClockMS(), l.m.Index())
	}
	if _, err := l.m.Apply(l.index+1, term, data); err == nil {
		t.Fatal("an index was applied twice")
	}
}

func TestApply_ClockIsMonotonic(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.apply()
	l.clock -= 10_000
	if applied := l.apply(); applied.ClockMS != start || l.m.ClockMS() != start {
		t.Fatalf("the clock is %d", applied.ClockMS)
	}
}

func chunk(c *fsmpb.Chunk) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_Chunk{Chunk: c}}
}

// inThreeChunks splits a command.
func inThreeChunks(t testing.TB, id uint64, c *fsmpb.Command) (chunks []*fsmpb.Command) {
	t.Helper()
	encoded, err := c.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		from, to := len(encoded)*i/3, len(encoded)*(i+1)/3
		chunks = append(chunks, chunk(&fsmpb.Chunk{
			Id: id, Offset: uint32(from), Total: uint32(len(encoded)), Data: encoded[from:to],
		}))
	}
	return chunks
}

// reinstall replaces the machine by one that was restored from its snapshot.
func (l *log) reinstall() {
	l.t.Helper()
	data := snapshotOf(l.t, l.m)
	l.m = fsm.New(fsm.Options{})
	if err := l.m.Restore(bytes.NewReader(data)); err != nil {
		l.t.Fatal(err)
	}
}

func TestChunks_ApplyOnceWithTheLastAcrossSnapshots(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	chunks := inThreeChunks(t, 1<<63, create(trustedLogin(1, "ada")))
	for _, c := range chunks {
		l.wantCode(touch(1), session.CodeUnauthenticated)
		l.clock += 29_000
		l.must(c)
		l.reinstall()
	}
	l.must(revokeKey(1))
	l.wantCode(chunks[2], session.CodeOverloaded)
	l.wantCode(touch(1), session.CodeUnauthenticated)
}

func TestChunks_IncompleteCommandHasNoEffect(t *testing.T) {
	t.Parallel()
	chunks, other := inThreeChunks(t, 1, create(trustedLogin(1, "ada"))), inThreeChunks(t, 2,
		create(trustedLogin(2, "bob")))
	for name, disturb := range map[string]func(*log){
		"expired":      func(l *log) { l.clock += 30_000 },
		"another node": func(l *log) { l.origin = "node-b" },
		"replaced":     func(l *log) { l.apply(other[:2]...) },
		"gap":          func(l *log) { l.must(chunks[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLog(t, fsm.Options{})
			l.apply(chunks[:2]...)
			disturb(l)
			l.wantCode(chunks[2], session.CodeOverloaded)
			if got := l.m.Stats().Sessions; got != 0 {
				t.Errorf("got %d sessions, want 0", got)
			}
		})
	}
}

func TestChunks_ValidatedLikeDirectCommands(t *testing.T) {
	t.Parallel()
	unknown := create(trustedLogin(1, "ada"))
	unknown.GetCreateSession().ProtoReflect().SetUnknown([]byte{0xf8, 0x7f, 1})
	for name, c := range map[string]*fsmpb.Command{
		"unknown field": unknown, "invalid UTF-8": create(trustedLogin(1, "\xff")), "nested": chunk(&fsmpb.Chunk{Id: 1}),
	} {
		l, chunks := newLog(t, fsm.Options{}), inThreeChunks(t, 1, c)
		l.apply(chunks[:2]...)
		if _, err := l.m.Apply(l.index+1, term, encode(t, l.clock, chunks[2])); err == nil || l.m.Index() != l.index {
			t.Errorf("%s: got %v at index %d, want an error at %d", name, err, l.m.Index(), l.index)
		}
	}
	l, chunks := newLog(t, fsm.Options{}), inThreeChunks(t, 1, create(trustedLogin(1, "ada")))
	l.must(&fsmpb.Command{Kind: &fsmpb.Command_CloseCluster{CloseCluster: &fsmpb.CloseCluster{}}})
	l.apply(chunks[:2]...)
	l.wantCode(chunks[2], session.CodeUnavailable)
	for _, c := range []*fsmpb.Chunk{
		{Total: 9}, {Total: fsm.MaxCommandBytes + 1, Data: []byte{1}}, {Total: 9, Offset: 1<<32 - 1, Data: []byte{1}},
	} {
		l.wantCode(chunk(c), session.CodeInvalid)
	}
}

func TestChunks_OneOwnerCannotFillTheStagingArea(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	var admitted []string
	for node, owner := range []string{"a", "a", "a", "a", "b", "c"} {
		l.origin = fmt.Sprint("node-", node)
		if codeOf(l.do(chunk(&fsmpb.Chunk{Total: fsm.MaxCommandBytes, Owner: []byte(owner), Data: []byte{1}}))) == "" {
			admitted = append(admitted, owner)
		}
		l.reinstall()
	}
	if want := []string{"a", "a", "a", "b"}; !slices.Equal(admitted, want) {
		t.Errorf("admitted %v, want %v", admitted, want)
	}
}
