package server_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// TestRedisProtocol checks that a Redis client needs only the application's URL.
func TestRedisProtocol(t *testing.T) {
	t.Parallel()
	dir := newDataDir(t)
	c := settingsIn(t, dir, map[string]string{
		"protocols.redis.listen": "127.0.0.1:0", "protocols.redis.allow_unencrypted": "true",
		"limits.application_value": "1KiB",
	})
	s, err := server.Start(t.Context(), server.Options{
		Config: c, AdminPassword: adminPassword, Version: "v1", Logger: newLogger(&logBuffer{},
			c.Log), Fatal: fatal(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "ready", func() bool { return s.Ready() == nil })
	operator, err := client.New(client.Config{Socket: c.Socket})
	if err != nil {
		t.Fatal(err)
	}
	defer operator.Close()
	made, err := operator.CreateApplication(t.Context(), session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	address, err := url.Parse(made.Address)
	if err != nil || address.Scheme != "redis" || address.Hostname() != "127.0.0.1" {
		t.Fatalf("the address is %s, %v", address.Redacted(), err)
	}
	library, err := net.Dial("tcp", address.Host)
	if err != nil {
		t.Fatal(err)
	}
	defer library.Close()
	replies := bufio.NewReader(library)
	send := func(words ...string) string {
		t.Helper()
		command := fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			command += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
		if _, err := io.WriteString(library, command); err != nil {
			t.Fatal(err)
		}
		reply, err := replies.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(reply)
	}
	key, _ := address.User.Password()
	for _, words := range [][]string{
		{"AUTH", address.User.Username(), key},
		{"SET", "sess:" + strings.Repeat("a", 32), `{"cookie":{},"passport":{"user":"42"}}`},
	} {
		if reply := send(words...); reply != "+OK" {
			t.Fatalf("%s: %s", words[0], reply)
		}
	}
	list, err := operator.ListSessions(t.Context(), session.Filter{User: "shop/42", Application: "shop"},
		session.PageRequest{})
	if err != nil || len(list.Items) != 1 || list.Items[0].Application != "shop" {
		t.Errorf("listed %+v, %v", list.Items, err)
	}
	if reply := send("SET", "sess:b", strings.Repeat("b", 1025)); !strings.Contains(reply, "limits.application_value") {
		t.Errorf("a value that is too large: %s", reply)
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Errorf("shutdown: %v", err)
	}
	if conn, err := net.Dial("tcp", address.Host); err == nil {
		conn.Close()
		t.Error("the Redis protocol is served after the shutdown")
	}
}
