package tlslimit_test

import (
	"crypto/tls"
	"io"
	"net"
	"slices"
	"testing"
)

func TestLimitSigning_SignsOnlyInSlot(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		var calls []string
		u := upload{version: version, writes: []int{1}}
		u.scheduler = scheduler{acquireSlot: func() (func(), error) {
			calls = append(calls, "acquire")
			return func() { calls = append(calls, "release") }, nil
		}}
		if _, err := u.receive(t, io.Discard); err != nil || !slices.Equal(calls, []string{"acquire", "release"}) {
			t.Errorf("%s: got %v and %v, want one slot", tls.VersionName(version), calls, err)
		}
		u.scheduler = scheduler{acquireSlot: func() (func(), error) { return nil, net.ErrClosed }}
		if _, err := u.receive(t, io.Discard); err == nil {
			t.Errorf("%s: the handshake succeeded without a slot", tls.VersionName(version))
		}
	}
}

func TestKeyExchanges_ExcludeOnlyP521(t *testing.T) {
	t.Parallel()
	for curve, want := range map[tls.CurveID]bool{
		tls.X25519MLKEM768: true, tls.X25519: true, tls.CurveP256: true, tls.CurveP384: true, tls.CurveP521: false,
	} {
		if _, err := (upload{curves: []tls.CurveID{curve}}).receive(t, io.Discard); (err == nil) != want {
			t.Errorf("%v: got %v, want success: %v", curve, err, want)
		}
	}
}
