package server_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// A restore without sessions deletes API keys. A ready node has declared them again.
func TestServer_DeclaredKeyWorksWheneverReady(t *testing.T) {
	t.Parallel()
	dir := newDataDir(t)
	file := filepath.Join(dir, "nightly.key")
	key, err := session.NewKeyFor("", session.KeyHex64, rand.Reader)
	if err := errors.Join(err, os.WriteFile(file, []byte(key.Reveal()), 0o600)); err != nil {
		t.Fatal(err)
	}
	c := settingsIn(t, dir, map[string]string{
		"api_keys": fmt.Sprintf("{nightly: {role: backup, keys_file: %q}}", file), "log.level": "debug",
	})
	var log logBuffer
	s, err := server.Start(t.Context(), server.Options{Config: c, Logger: newLogger(&log, c.Log), Fatal: fatal(t)})
	if err != nil {
		t.Fatal(err)
	}
	operator, socketErr := client.New(client.Config{Socket: c.Socket})
	anonymous, addressErr := client.New(client.Config{Addresses: []string{s.Address()}})
	if err := errors.Join(socketErr, addressErr); err != nil {
		t.Fatal(err)
	}
	defer operator.Close()
	defer anonymous.Close()
	backUp := func() []byte {
		t.Helper()
		testutil.Eventually(t, "ready", s.Ready)
		stream, err := anonymous.With(key).Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		content, err := io.ReadAll(stream)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	for _, sessions := range []session.RestoredSessions{session.KeepSessions, session.DropSessions} {
		backup := bytes.NewReader(backUp())
		if _, err := operator.Restore(t.Context(), backup, session.RestoreOptions{Sessions: sessions}); err != nil {
			t.Fatal(err)
		}
	}
	backUp()
	if _, _, err := anonymous.With(key).ListApplications(t.Context()); session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("list applications with the role backup: got %v, want forbidden", err)
	}
	if err := s.Shutdown(t.Context()); err != nil || strings.Contains(log.String(), key.Reveal()) {
		t.Errorf("shutdown: %v; the log must not contain the key", err)
	}
}
