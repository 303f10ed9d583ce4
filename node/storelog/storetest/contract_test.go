// Package storetest_test checks every backend against the contract of storelog.Store.
package storetest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog"
)

// opener opens the initially empty store of one case. Each call acts as another server.
type opener func(t *testing.T) storelog.Store

func contract() map[string]func(*testing.T, opener) {
	return map[string]func(*testing.T, opener){
		"an absent record is absent":                       absentRecord,
		"a record is changed under its present version":    conditionalPut,
		"a record is deleted under its present version":    conditionalDelete,
		"a version never comes twice":                      versionsAreUnique,
		"values are exact":                                 valuesAreExact,
		"what was read is the reader's own":                getReturnsCopies,
		"many records are read at once":                    multiGet,
		"one of many creators wins":                        oneCreatorWins,
		"no increment is lost":                             noIncrementIsLost,
		"a scan shows each record once":                    scanReturnsEachOnce,
		"a scan goes on while records come and go":         scanWhileChanging,
		"a scan's place outlives its record":               scanCursorOutlivesRecord,
		"a call whose context has ended is certainly over": canceledContext,
		"data are there after reopening":                   dataPersists,
		"the clock goes on":                                clockAdvances,
	}
}

// requiredRecords checks storelog.WriteOptions.Required, which only a store that can lose writes must implement.
func requiredRecords(t *testing.T, open opener) {
	s := open(t)
	entry := storelog.Record{Name: "entry/1", Version: put(t, s, "entry/1", "one", "")}
	head := put(t, s, "head", "one", "")
	for _, unmet := range []storelog.Record{{Name: "entry/2"}, {Name: entry.Name, Version: head}} {
		_, err := s.Put(t.Context(), "head", []byte("two"), head, storelog.Require(entry, unmet), storelog.IgnoreMemoryLimit)
		wantChanged(t, "put", err)
		wantChanged(t, "delete", s.Delete(t.Context(), "head", head, storelog.Require(entry, unmet)))
	}
	wantRecord(t, s, "head", "one", head)
	met := storelog.Require(entry, storelog.Record{Name: entry.Name})
	head, err := s.Put(t.Context(), "head", []byte("two"), head, met)
	if err = errors.Join(err, s.Delete(t.Context(), "head", head, met)); err != nil {
		t.Errorf("with all required records: %v", err)
	}
}

func get(t *testing.T, s storelog.Store, name string) storelog.Record {
	t.Helper()
	records, _, err := s.Get(t.Context(), name)
	if err != nil || len(records) != 1 {
		t.Fatalf("get %s: %d records, %v", name, len(records), err)
	}
	return records[0]
}

func put(t *testing.T, s storelog.Store, name, value, expected string) string {
	t.Helper()
	version, err := s.Put(t.Context(), name, []byte(value), expected)
	if err != nil || version == "" || version == expected {
		t.Fatalf("put %s after version %q: version %q, %v", name, expected, version, err)
	}
	return version
}

func wantChanged(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, storelog.ErrChanged) {
		t.Errorf("%s: got %v, want ErrChanged", what, err)
	}
}

func wantRecord(t *testing.T, s storelog.Store, name, value, version string) {
	t.Helper()
	if r := get(t, s, name); r.Name != name || string(r.Value) != value || r.Version != version {
		t.Errorf("%s: got %q under version %q, want %q under %q", r.Name, r.Value, r.Version, value, version)
	}
}

func absentRecord(t *testing.T, open opener) {
	s := open(t)
	wantRecord(t, s, "head", "", "")
	_, err := s.Put(t.Context(), "head", []byte("v"), "0")
	wantChanged(t, "replace", err)
	wantChanged(t, "delete", s.Delete(t.Context(), "head", "0"))
	if page, next, err := s.Scan(t.Context(), "", 10); err != nil || len(page) != 0 || next != "" {
		t.Errorf("scan: %+v, next %q, %v", page, next, err)
	}
}

func conditionalPut(t *testing.T, open opener) {
	a, b := open(t), open(t)
	first := put(t, a, "head", "one", "")
	wantRecord(t, b, "head", "one", first)
	_, err := b.Put(t.Context(), "head", []byte("two"), "")
	wantChanged(t, "create what is there", err)
	second := put(t, b, "head", "two", first)
	_, err = a.Put(t.Context(), "head", []byte("three"), first)
	wantChanged(t, "replace under an old version", err)
	wantRecord(t, a, "head", "two", second)
	put(t, a, "head", "two", second) // this creates a new version
}

func conditionalDelete(t *testing.T, open opener) {
	s := open(t)
	first := put(t, s, "head", "one", "")
	second := put(t, s, "head", "two", first)
	wantChanged(t, "delete under an old version", s.Delete(t.Context(), "head", first))
	wantRecord(t, s, "head", "two", second)
	if err := s.Delete(t.Context(), "head", second); err != nil {
		t.Fatalf("delete: %v", err)
	}
	wantRecord(t, s, "head", "", "")
	wantChanged(t, "delete again", s.Delete(t.Context(), "head", second))
	_, err := s.Put(t.Context(), "head", []byte("three"), second)
	wantChanged(t, "replace what was deleted", err)
	wantRecord(t, s, "head", "", "")
}

func versionsAreUnique(t *testing.T, open opener) {
	s, seen := open(t), map[string]bool{}
	for range 20 {
		version := put(t, s, "head", "same", "")
		if seen[version] {
			t.Fatalf("version %q comes again after the record was deleted", version)
		}
		seen[version] = true
		if err := s.Delete(t.Context(), "head", version); err != nil {
			t.Fatalf("delete: %v", err)
		}
	}
}

func valuesAreExact(t *testing.T, open opener) {
	s, all := open(t), make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}
	for i, value := range [][]byte{{0}, []byte("\xff\xfe"), all, bytes.Repeat(all, storelog.MaxValueBytes/len(all))} {
		name := "entry/" + strconv.Itoa(i)
		put(t, s, name, string(value), "")
		if got := get(t, s, name).Value; !bytes.Equal(got, value) {
			t.Errorf("of %d bytes %d came back, or others", len(value), len(got))
		}
	}
}

func getReturnsCopies(t *testing.T, open opener) {
	s, value := open(t), []byte("one")
	version, err := s.Put(t.Context(), "head", value, "")
	if err != nil {
		t.Fatalf("put: %v", err)
	}
	copy(value, "xxx")
	copy(get(t, s, "head").Value, "yyy")
	page, _, err := s.Scan(t.Context(), "", 1)
	if err != nil || len(page) != 1 {
		t.Fatalf("scan: %d records, %v", len(page), err)
	}
	copy(page[0].Value, "zzz")
	wantRecord(t, s, "head", "one", version)
}

func multiGet(t *testing.T, open opener) {
	s, names := open(t), numbered(20)
	for i := 0; i < len(names); i += 3 {
		put(t, s, names[i], names[i], "")
	}
	names[1] = names[0] // a name may be requested twice
	records, _, err := s.Get(t.Context(), names...)
	if err != nil || len(records) != len(names) {
		t.Fatalf("got %d records, %v", len(records), err)
	}
	for i, r := range records {
		want := ""
		if i%3 == 0 || i == 1 {
			want = names[i]
		}
		if r.Name != names[i] || string(r.Value) != want || (r.Version == "") != (want == "") {
			t.Errorf("record %d: got %+v, want %q", i, r, want)
		}
	}
}

func oneCreatorWins(t *testing.T, open opener) {
	const creators = 40
	stores := []storelog.Store{open(t), open(t)}
	var work sync.WaitGroup
	won := make(chan string, creators)
	for i := range creators {
		work.Go(func() {
			me := strconv.Itoa(i)
			_, err := stores[i%2].Put(t.Context(), "head", []byte(me), "")
			if err == nil {
				won <- me
			} else if !errors.Is(err, storelog.ErrChanged) {
				t.Errorf("creator %d: %v", i, err)
			}
		})
	}
	work.Wait()
	if len(won) != 1 {
		t.Fatalf("%d creators won", len(won))
	}
	if winner, got := <-won, string(get(t, stores[0], "head").Value); got != winner {
		t.Errorf("%s won, and the record is %s's", winner, got)
	}
}

func noIncrementIsLost(t *testing.T, open opener) {
	const workers, each = 8, 15
	stores := []storelog.Store{open(t), open(t)}
	put(t, stores[0], "head", "0", "")
	var work sync.WaitGroup
	for i := range workers {
		work.Go(func() {
			for done := 0; done < each; {
				records, _, err := stores[i%2].Get(t.Context(), "head")
				if err != nil {
					t.Errorf("get: %v", err)
					return
				}
				n, _ := strconv.Atoi(string(records[0].Value))
				_, err = stores[i%2].Put(t.Context(), "head", []byte(strconv.Itoa(n+1)), records[0].Version)
				if err == nil {
					done++
				} else if !errors.Is(err, storelog.ErrChanged) {
					t.Errorf("put: %v", err)
					return
				}
			}
		})
	}
	work.Wait()
	if got := string(get(t, stores[0], "head").Value); got != strconv.Itoa(workers*each) {
		t.Errorf("%d increments gave %s", workers*each, got)
	}
}

func numbered(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("entry/%03d", i)
	}
	return names
}

// scan reads all records after a cursor and counts their names.
func scan(t *testing.T, s storelog.Store, after string, limit int) map[string]int {
	t.Helper()
	seen := map[string]int{}
	for {
		page, next, err := s.Scan(t.Context(), after, limit)
		if err != nil || len(page) > limit {
			t.Fatalf("scan for %d: %d records, %v", limit, len(page), err)
		}
		for _, r := range page {
			if r.Version == "" || len(r.Value) == 0 {
				t.Errorf("a scan shows %+v", r)
			}
			seen[r.Name]++
		}
		if after = next; after == "" {
			return seen
		}
	}
}

func once(names []string) map[string]int {
	all := map[string]int{}
	for _, name := range names {
		all[name] = 1
	}
	return all
}

func scanReturnsEachOnce(t *testing.T, open opener) {
	s, names := open(t), numbered(37)
	for _, name := range names {
		put(t, s, name, "v", "")
	}
	for _, limit := range []int{1, 7, 37, 38} {
		if got := scan(t, s, "", limit); !maps.Equal(got, once(names)) {
			t.Errorf("pages of %d: a scan shows %d records: %v", limit, len(got), got)
		}
	}
}

func scanWhileChanging(t *testing.T, open opener) {
	a, b, steady := open(t), open(t), numbered(40)
	for _, name := range steady {
		put(t, a, name, "v", "")
	}
	ctx, stop := context.WithCancel(t.Context())
	var work sync.WaitGroup
	work.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			name := fmt.Sprintf("entry/%03d/passing", i%40)
			if version, err := b.Put(ctx, name, []byte("v"), ""); err == nil {
				_ = b.Delete(ctx, name, version)
			}
		}
	})
	for range 5 {
		seen := scan(t, a, "", 7)
		for _, name := range steady {
			if seen[name] != 1 {
				t.Errorf("%q, which was there all the time, came %d times", name, seen[name])
			}
		}
	}
	stop()
	work.Wait()
}

func scanCursorOutlivesRecord(t *testing.T, open opener) {
	s, names := open(t), numbered(20)
	for _, name := range names {
		put(t, s, name, "v", "")
	}
	page, next, err := s.Scan(t.Context(), "", 10)
	if err != nil || next == "" {
		t.Fatalf("scan: next %q, %v", next, err)
	}
	var shown []string
	for _, r := range page {
		shown = append(shown, r.Name)
		if err := s.Delete(t.Context(), r.Name, r.Version); err != nil {
			t.Fatalf("delete: %v", err)
		}
	}
	all := scan(t, s, next, 10)
	for _, name := range shown {
		all[name]++
	}
	if !maps.Equal(all, once(names)) {
		t.Errorf("the scan has shown %v", all)
	}
}

func canceledContext(t *testing.T, open opener) {
	s := open(t)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	_, _, getErr := s.Get(ctx, "head")
	_, _, scanErr := s.Scan(ctx, "", 1)
	_, putErr := s.Put(ctx, "head", []byte("v"), "")
	if slices.Contains([]error{getErr, scanErr, putErr, s.Delete(ctx, "head", "1")}, nil) {
		t.Error("a call has succeeded")
	}
	wantRecord(t, s, "head", "", "")
}

func dataPersists(t *testing.T, open opener) {
	s, versions := open(t), map[string]string{}
	for _, name := range numbered(10) {
		versions[name] = put(t, s, name, "value of "+name, "")
	}
	if c, ok := s.(io.Closer); ok {
		if err := c.Close(); err != nil {
			t.Fatalf("close: %v", err)
		}
	}
	again := open(t)
	for name, version := range versions {
		wantRecord(t, again, name, "value of "+name, version)
		put(t, again, name, "changed", version)
	}
}

func clockAdvances(t *testing.T, open opener) {
	stores := []storelog.Store{open(t), open(t)}
	last := time.Time{}
	for i := range 20 {
		_, now, err := stores[i%2].Get(t.Context(), "head")
		if err != nil || now.IsZero() || now.Before(last) {
			t.Errorf("after %v it is %v, %v", last, now, err)
		}
		last = now
	}
}
