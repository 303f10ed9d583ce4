package fsm_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// goldenEntries are the entries of a golden history.
func goldenEntries(f testing.TB, steps []goldenStep) (entries [][]byte) {
	for i, step := range steps {
		entries = append(entries, encode(f, start+int64(i)*250, step.command))
	}
	return entries
}

// Any input either applies or fails without changing anything, and the resulting state can be restored.
func FuzzApply(f *testing.F) {
	entries := goldenEntries(f, goldenSteps())
	for _, e := range append(entries, goldenEntries(f, goldenMigration())...) {
		f.Add(e)
	}
	h := newHistory(1)
	for range 20 {
		f.Add(encode(f, start+h.advance(), h.entry()...))
	}
	h.crowd = true
	for range 20 {
		f.Add(encode(f, start+h.advance(), h.entry()...))
	}
	f.Add([]byte{})
	f.Add([]byte{0x22, 0x00})
	f.Fuzz(func(t *testing.T, data []byte) { applyAnything(t, entries, data) })
}

// The same during a restore, when a different set of commands changes the state.
func FuzzApplyWhileRestoring(f *testing.F) {
	entries := goldenEntries(f, goldenMigration())
	for _, e := range entries {
		f.Add(e)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for n := range 3 { // begun, with users, with sessions
			applyAnything(t, entries[:n+1], data)
		}
	})
}

func applyAnything(t *testing.T, entries [][]byte, data []byte) {
	m := fsm.New(fsm.Options{RemovalsPerEntry: 3, Events: true})
	for i, e := range entries {
		if _, err := m.Apply(uint64(11+i), term, e); err != nil {
			t.Fatal(err)
		}
	}
	before := snapshotOf(t, m)
	applied, err := m.Apply(100, term, data)
	after := snapshotOf(t, m)
	if err != nil {
		if !bytes.Equal(after, before) {
			t.Fatalf("%v: the state has changed", err)
		}
		return
	}
	var entry fsmpb.Entry
	// Use the machine's decoder: proto.Unmarshal differs only in rejecting varints of more than 64 bits.
	if err := entry.UnmarshalVT(data); err != nil || (!applied.Ignored && len(applied.Batches) != len(entry.Batches)) {
		t.Fatalf("applied %+v, %v", applied, err)
	}
	if !bytes.Equal(snapshotOf(t, restored(t, after, fsm.Options{})), after) {
		t.Fatal("the state is another after a restore")
	}
}

// Any input restores, fails without changing anything, or reports that the state is lost. Checksums are repaired so
// that the fuzzer reaches the record decoders.
func FuzzRestore(f *testing.F) {
	data := sample(f)
	f.Add(data)
	f.Add(data[:len(data)/2])
	f.Add([]byte("HYDRAFSM\x01\x00\x00\x00"))
	l := newLog(f, fsm.Options{})
	f.Add(snapshotOf(f, l.m))
	for _, e := range goldenEntries(f, goldenMigration()) {
		// of a cluster in each phase, and with users who have no session
		l.index++
		if _, err := l.m.Apply(l.index, term, e); err != nil {
			f.Fatal(err)
		}
		f.Add(snapshotOf(f, l.m))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, d := range [][]byte{data, withValidChecksums(data)} {
			if e, err := newExport(d); err == nil {
				readExport(t, e)
			}
			m := fsm.New(fsm.Options{})
			if _, err := m.Apply(1, term, encode(t, start, create(trustedLogin(1, "ann")))); err != nil {
				t.Fatal(err)
			}
			before := snapshotOf(t, m)
			if err := m.Restore(bytes.NewReader(d)); err != nil {
				if !errors.Is(err, fsm.ErrStateLost) && !bytes.Equal(snapshotOf(t, m), before) {
					t.Fatalf("%v: the old state has changed", err)
				}
				continue
			}
			if !atTheBound(d) {
				exercise(t, m)
			}
		}
	})
}

// atTheBound reports whether a snapshot has a counter at the maximum that Restore accepts, which the next change would
// exceed.
func atTheBound(data []byte) bool {
	for i := range data {
		if n, _ := binary.Uvarint(data[i:]); n <= 1<<62 && n > 1<<62-1<<20 {
			return true
		}
	}
	return false
}

// withValidChecksums repairs a snapshot's checksums and trailer, as far as its blocks can be parsed.
func withValidChecksums(data []byte) []byte {
	const header, head = 12, 5
	table := crc32.MakeTable(crc32.Castagnoli)
	out := bytes.Clone(data)
	sum := uint32(0)
	for at := header; at+head < len(out); {
		n := int(binary.LittleEndian.Uint32(out[at+1:]))
		end := at + head + n
		if n > len(out) || end+4 > len(out) {
			break
		}
		if out[at] == 255 && n >= 4 {
			binary.LittleEndian.PutUint32(out[end-4:], sum)
		}
		binary.LittleEndian.PutUint32(out[end:], crc32.Checksum(out[at:end], table))
		sum = crc32.Update(sum, table, out[end:end+4])
		at = end + 4
	}
	return out
}

// exercise runs all kinds of operations on a state restored from arbitrary input. None may panic.
func exercise(t *testing.T, m *fsm.Machine) {
	h := newHistory(5)
	h.made = 40
	clock := m.ClockMS()
	for range 30 {
		clock = min(clock+h.advance()*10, fsm.MaxClockMS)
		h.follow(m)
		if _, err := m.Apply(m.Index()+1, term, encode(t, max(clock, 0), h.entry()...)); err != nil {
			t.Fatal(err)
		}
		readSomething(m, h)
	}
	snapshot := snapshotOf(t, m)
	if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
		t.Fatal("the state is another after a second restore")
	}
}
