package transport_test

import (
	"crypto/rand"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// withTimeout returns a transport over TCP.
func withTimeout(t *testing.T, timeout time.Duration) *transport.Transport {
	t.Helper()
	tr, err := transport.NewStreamTransport(transport.StreamConfig{Streams: listen(t), Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tr.Close() })
	return tr
}

// sendHugeSnapshot announces a snapshot for which Raft's own deadline is days.
func sendHugeSnapshot(from raft.Transport, to raft.ServerAddress, data io.Reader) error {
	request := &raft.InstallSnapshotRequest{Size: 1 << 40}
	return from.InstallSnapshot("id", to, request, &raft.InstallSnapshotResponse{}, data)
}

func wantFailure(t *testing.T, transfer func() error) {
	t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- transfer() }()
	select {
	case err := <-ended:
		if err == nil {
			t.Error("the stalled transfer succeeded")
		}
	case <-time.After(testutil.Timeout):
		t.Error("the stalled transfer is still waiting")
	}
}

func TestInstallSnapshot_ReceiverAbandonsStalledSender(t *testing.T) {
	t.Parallel()
	sender, receiver := overTCP(t), withTimeout(t, 50*time.Millisecond)
	stalled, _ := io.Pipe()
	defer stalled.Close()
	go func() { _ = sendHugeSnapshot(sender, receiver.LocalAddr(), stalled) }()
	rpc := <-receiver.Consumer()
	wantFailure(t, func() error {
		_, err := io.Copy(io.Discard, rpc.Reader)
		return err
	})
}

func TestInstallSnapshot_SenderAbandonsStalledReceiver(t *testing.T) {
	t.Parallel()
	sender, receiver := withTimeout(t, 50*time.Millisecond), overTCP(t)
	wantFailure(t, func() error { return sendHugeSnapshot(sender, receiver.LocalAddr(), rand.Reader) })
}
