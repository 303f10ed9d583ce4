package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/iotest"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

func TestBackup_AbortMovesToNextNode(t *testing.T) {
	t.Parallel()
	aborts := func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))}, nil
	}
	overloaded := responds(503, session.CodeOverloaded)
	nodes := &script{steps: map[string][]step{"a": {overloaded, aborts}, "b": {overloaded, succeeds}, "c": {unreachable}}}
	c := nodes.client(t)
	for _, want := range []error{client.ErrBackupAborted, nil} {
		file, err := c.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(file); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		file.Close()
	}
	if got, want := nodes.order(), "abcab"; got != want {
		t.Errorf("requested %s, want %s", got, want)
	}
}

func TestBackup_CancellationIsNoAbort(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	canceled := func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(iotest.ErrReader(context.Canceled))}, nil
	}
	file, err := (&script{steps: map[string][]step{"a": {canceled}}}).client(t).Backup(ctx)
	cancel()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := io.ReadAll(file); err == nil || err.Error() != context.Canceled.Error() {
		t.Errorf("got %v, want only the cancellation", err)
	}
}
