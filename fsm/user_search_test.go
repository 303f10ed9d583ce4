package fsm_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
)

func TestListUsers_SortedByName(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for i := range 50 {
		l.must(putUser(account(fmt.Sprintf("u%02d", (i*37)%50), "hash")))
		l.must(create(trustedLogin(i, fmt.Sprintf("guest%d", i))))
	}
	page := l.m.ListUsers("u10", 3)
	if len(page) != 3 || page[0].Name != "u11" || page[2].Name != "u13" {
		t.Fatalf("got %+v", page)
	}
	if st := l.m.Stats(); st.Users != 50 || st.UsersWithoutAccount != 50 || len(l.m.ListUsers("", 1000)) != 50 {
		t.Fatalf("got %+v", st)
	}
}
