package tlslimit_test

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/internal/tlslimit"
	"github.com/hydrastore/hydrastore/internal/tlsreload"
)

// upload describes a client that sends data and closes its connection.
type upload struct {
	version    uint16        // the highest; 0 = the default
	curves     []tls.CurveID // nil = the default
	helloBytes int           // about that many bytes of ALPN names
	serverName string        // "" = the address of the certificate
	writes     []int         // the sizes of its writes, which reach the socket together
	scheduler  scheduler     // of the server
}

// scheduler is a tlslimit.Scheduler whose functions may be nil.
type scheduler struct {
	charge      func(bytes int64)
	awaitTurn   func() error
	acquireSlot func() (release func(), err error)
}

func (s scheduler) ChargeMemory(bytes int64) {
	if s.charge != nil {
		s.charge(bytes)
	}
}

func (s scheduler) AwaitInputTurn() error {
	if s.awaitTurn == nil {
		return nil
	}
	return s.awaitTurn()
}

func (s scheduler) AcquireSigningSlot() (release func(), err error) {
	if s.acquireSlot == nil {
		return func() {}, nil
	}
	return s.acquireSlot()
}

// heldConn holds back what is written while held is not nil.
type heldConn struct {
	net.Conn
	held *bytes.Buffer
}

func (c *heldConn) Write(p []byte) (int, error) {
	if c.held != nil {
		return c.held.Write(p)
	}
	return c.Conn.Write(p)
}

// send leaves its errors to the server, which sees them too.
func (u upload) send(raw net.Conn, config *tls.Config) {
	defer raw.Close()
	socket := &heldConn{Conn: raw}
	client := tls.Client(socket, config)
	if client.Handshake() != nil {
		return
	}
	socket.held = new(bytes.Buffer)
	for _, size := range u.writes {
		_, _ = client.Write(make([]byte, size))
	}
	_, _ = socket.held.WriteTo(raw)
	socket.held = nil
	_ = client.CloseWrite()
	_, _ = io.Copy(io.Discard, client)
}

// receive copies the data of the upload to w.
func (u upload) receive(t *testing.T, w io.Writer) (int64, error) {
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	config, err := tlsreload.ServerConfig(certFile, keyFile, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialed, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	go u.send(dialed, &tls.Config{
		RootCAs: pool, ServerName: cmp.Or(u.serverName, "127.0.0.1"), MaxVersion: u.version,
		DynamicRecordSizingDisabled: true, CurvePreferences: u.curves,
		NextProtos: slices.Repeat([]string{strings.Repeat("x", 99)}, u.helloBytes/100),
	})
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server := tlslimit.Server(accepted, config, u.scheduler)
	defer server.Close()
	return io.Copy(w, server)
}

func TestServer_LimitsHandshakeMessagesButNotData(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		u := upload{version: version, helloBytes: 6 << 10, writes: []int{1 << 20}}
		if n, err := u.receive(t, io.Discard); n != 1<<20 || err != nil {
			t.Errorf("%s, 6 KiB: got %d bytes and %v, want all data", tls.VersionName(version), n, err)
		}
		u.helloBytes = 20 << 10
		if _, err := u.receive(t, io.Discard); !errors.Is(err, tlslimit.ErrHandshakeTooLarge) {
			t.Errorf("%s, 20 KiB: got %v, want %v", tls.VersionName(version), err, tlslimit.ErrHandshakeTooLarge)
		}
	}
}

func TestServer_RejectsServerNameThatExceedsDNS(t *testing.T) {
	t.Parallel()
	for length, wantRejected := range map[int]bool{255: false, 256: true} {
		_, err := upload{serverName: strings.Repeat("a", length)}.receive(t, io.Discard)
		if errors.Is(err, tlslimit.ErrServerNameTooLong) != wantRejected {
			t.Errorf("%d bytes: got %v", length, err)
		}
	}
}

func TestServer_ChargesItsBuffers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		upload
		minKiB, maxKiB int64
	}{
		"small":           {upload{writes: []int{100}}, 2, 8},
		"full records":    {upload{writes: []int{1 << 20}}, 16, 64},
		"large handshake": {upload{helloBytes: 10 << 10}, 20, 48},
	} {
		var charged int64
		test.scheduler.charge = func(bytes int64) { charged += bytes }
		if _, err := test.receive(t, io.Discard); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := charged >> 10; got < test.minKiB || got > test.maxKiB {
			t.Errorf("%s: charged %d KiB, want %d to %d", name, got, test.minKiB, test.maxKiB)
		}
	}
}

// recordsPerTurn counts the writes to it, one for each record that was read, separately after each turn.
type recordsPerTurn []int

func (r *recordsPerTurn) takeTurn() error {
	*r = append(*r, 0)
	return nil
}

func (r *recordsPerTurn) Write(p []byte) (int, error) {
	(*r)[len(*r)-1]++
	return len(p), nil
}

func TestServer_TakesTurnsByRecords(t *testing.T) {
	t.Parallel()
	const full = 16 << 10
	for name, writes := range map[string][]int{
		"short": slices.Repeat([]int{20}, 1000),
		"full":  slices.Repeat([]int{full}, 100),
		// A full record enlarges the buffer into which crypto/tls reads.
		"mixed": slices.Repeat(append([]int{full}, slices.Repeat([]int{20}, 200)...), 5),
	} {
		counted := &recordsPerTurn{0}
		u := upload{writes: writes, scheduler: scheduler{awaitTurn: counted.takeTurn}}
		if _, err := u.receive(t, counted); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if most := slices.Max(*counted); most > 40 {
			t.Errorf("%s: got %d records in one turn, want at most 40", name, most)
		}
		if turns, limit := len(*counted)-1, len(writes)/8+1; turns > limit {
			t.Errorf("%s: got %d turns, want at most %d", name, turns, limit)
		}
	}
}

func TestServer_FailsReadWithoutTurn(t *testing.T) {
	t.Parallel()
	closed := scheduler{awaitTurn: func() error { return net.ErrClosed }}
	u := upload{writes: slices.Repeat([]int{20}, 100), scheduler: closed}
	if _, err := u.receive(t, io.Discard); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want %v", err, net.ErrClosed)
	}
}
