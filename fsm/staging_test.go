package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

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
		"displaced": func(l *log) {
			for _, owner := range []string{"a", "b"} {
				l.must(chunk(&fsmpb.Chunk{Total: 2, Owner: []byte(owner), Data: []byte{1}}))
			}
		},
		"gap": func(l *log) { l.must(chunks[0]) },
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
