package throttle

import (
	"cmp"
	"encoding/binary"
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/session"
)

// key identifies a counter or a known network.
type key struct {
	network [16]byte // the client network, or its subnet with bySubnet; zero = unknown
	// user holds 16 bits of the user name's hash and the flag byUser; both are 0 in a counter for all users. It also holds
	// the flags bySubnet and byAccount.
	user uint32
}

// The bits of key.user.
const (
	userHashMask = 1<<16 - 1
	byUser       = 1 << 16
	bySubnet     = 1 << 17
	byAccount    = 1 << 18 // a user's counter for all networks on which the user is not known; its network is zero
	lastReset    = 1 << 19 // no counter, but the record of ResetUserRarely; its network is zero
)

func (k key) encode() (encoded ttlmap.Key) {
	copy(encoded[:], k.network[:])
	binary.LittleEndian.PutUint32(encoded[len(k.network):], k.user)
	return encoded
}

func decodeKey(encoded ttlmap.Key) key {
	return key{network: [16]byte(encoded[:]), user: binary.LittleEndian.Uint32(encoded[16:])}
}

// parseKey decodes the key of a snapshot record, which must be one that newAttemptKeys can produce.
func parseKey(encoded []byte) (key, *session.Error) {
	if err := check.Len("key", encoded, len(ttlmap.Key{})); err != nil {
		return key{}, err
	}
	k := decodeKey(ttlmap.Key(encoded))
	isCanonical := k.encode() == ttlmap.Key(encoded)
	return k, check.That("key", isCanonical && k.isValid(), "identifies no network, subnet or account")
}

func (k key) isValid() bool {
	flags, userHash := k.user&^userHashMask, k.user&userHashMask
	if flags&byUser == 0 && userHash != 0 {
		return false
	}
	switch flags {
	case 0, byUser:
		return k.network == networkOf(k.network[:])
	case bySubnet, bySubnet | byUser:
		return k.network == subnetOf(k.network[:])
	case byAccount | byUser, lastReset | byUser:
		return k.network == [16]byte{}
	}
	return false
}

// attemptKeys identifies the counters that a login attempt can count against.
type attemptKeys struct {
	user, address, subnetUser, subnet, account key
	// hasAddress is false if the address is unknown. Only the counter of the user applies then.
	hasAddress bool
}

// CheckUserHash validates the hash of a user's name in a command.
func CheckUserHash(field string, userHash uint32) *session.Error {
	return check.Range(field, userHash, 0, userHashMask)
}

func checkClient(address []byte, userHash uint32) *session.Error {
	return cmp.Or(check.Address("address", address), CheckUserHash("user_hash", userHash))
}

// newAttemptKeys requires arguments that checkClient accepts.
func newAttemptKeys(address []byte, userHash uint32) attemptKeys {
	network, subnet := networkOf(address), subnetOf(address)
	return attemptKeys{
		user:       key{network, byUser | userHash},
		address:    key{network, 0},
		subnetUser: key{subnet, bySubnet | byUser | userHash},
		subnet:     key{subnet, bySubnet},
		account:    key{user: byAccount | byUser | userHash},
		hasAddress: len(address) != 0,
	}
}

// networkOf returns the clientnet.Network of an address as 16 bytes, all zero if the address is unknown.
func networkOf(address []byte) [16]byte {
	if len(address) == 0 {
		return [16]byte{}
	}
	return clientnet.Network(netip.AddrFrom16([16]byte(address))).As16()
}

// subnetOf is networkOf for clientnet.Subnet.
func subnetOf(address []byte) [16]byte {
	if len(address) == 0 {
		return [16]byte{}
	}
	return clientnet.Subnet(netip.AddrFrom16([16]byte(address))).As16()
}

// addressBytes returns an address as commands carry it.
func addressBytes(address netip.Addr) []byte {
	if !address.IsValid() {
		return nil
	}
	b := address.As16()
	return b[:]
}
