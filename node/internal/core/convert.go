package core

import (
	"net/netip"
	"time"
)

// Time converts a time of the log, in milliseconds since the Unix epoch, to UTC. See also Core.WallTime.
func Time(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// Milliseconds converts a duration of the log.
func Milliseconds(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// EncodeAddress returns the log form of an address: 16 bytes, or nil for an invalid or unspecified one.
func EncodeAddress(a netip.Addr) []byte {
	if !a.IsValid() || a.Unmap().IsUnspecified() {
		return nil
	}
	b := a.As16()
	return b[:]
}

// DecodeAddress is the inverse of EncodeAddress.
func DecodeAddress(b []byte) netip.Addr {
	a, _ := netip.AddrFromSlice(b)
	return a.Unmap()
}
