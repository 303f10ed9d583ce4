package console_test

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestLookup_FindsSessionAndNeverRepeatsTheCookie(t *testing.T) {
	t.Parallel()
	const id = "Zk3v9QpX7sLm2RtBYy00aW5cN8dHqE1u"
	h := newFixture(t, nodetest.Options{AuditFile: t.TempDir() + "/audit.log"})
	h.addUser("rita", session.RoleReadOnly)
	shop, err := h.service.CreateApplication(t.Context(), operator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	b, seen := h.browserOf("rita"), ""
	find := func(cookie string) pageSpec {
		p := b.submit("/application?name=shop", "Find a session", url.Values{"cookie": {cookie}})
		wantSafe(t, "lookup", p)
		wantAccessible(t, "lookup", p)
		seen += p.text
		return p
	}
	logOut := func() {
		if _, err := nodetest.Exec(h.service, shop.Key, "del", "sess:"+id); err != nil {
			t.Fatal(err)
		}
	}
	for user := range 30 { // more than a page of events
		nodetest.SaveSession(t, h.service, shop.Key, id, strconv.Itoa(user))
	}
	find("s%3A"+id+".signature").want(t, http.StatusOK, "shop/29", "express", "passport.user", "logged in to")
	logOut()
	nodetest.SaveSession(t, h.service, shop.Key, id, "29")
	ended := find(id)
	ended.want(t, http.StatusOK, "No session with this id is stored.", "saved the session again after its logout")
	earlier := b.click(ended, "Earlier")
	earlier.want(t, http.StatusOK, "shop/0")
	if strings.Contains(earlier.content(), "application created") {
		t.Error("the earlier events are not those of the key alone")
	}
	find(id+" and more").want(t, http.StatusBadRequest, "contains no id")
	nodetest.SaveSession(t, h.service, shop.Key, id+"2", "ann")
	if _, err := h.service.RevokeUserSessions(t.Context(), operator, "shop/ann", session.UserSessionFilter{}); err != nil {
		t.Fatal(err)
	}
	nodetest.SaveSession(t, h.service, shop.Key, id+"2", "ann")
	find(id+"2").want(t, http.StatusOK, "shop/ann is banned from this key", "needs a new cookie")
	application := b.get("/application?name=shop")
	application.want(t, http.StatusOK, "Write after logout suppressed")

	for _, page := range []string{"", "/applications", "/audit", "/user?name=shop/29", "/activity"} {
		seen += b.get(page).text
	}
	if strings.Contains(seen+earlier.text+application.text+h.log.String(), id) {
		t.Error("the id is on a page or in the server log")
	}
}
