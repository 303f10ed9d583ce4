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
	user    uint32
	service uint32 // see TakeAttempt.service_hash; 0 in all keys but the counters of networks and subnets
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
	binary.LittleEndian.PutUint32(encoded[16:], k.user)
	binary.LittleEndian.PutUint32(encoded[20:], k.service)
	return encoded
}

func decodeKey(encoded ttlmap.Key) key {
	return key{
		network: [16]byte(encoded[:]),
		user:    binary.LittleEndian.Uint32(encoded[16:]),
		service: binary.LittleEndian.Uint32(encoded[20:]),
	}
}

// withoutService returns the key that all services and the direct clients share.
func (k key) withoutService() key { return key{network: k.network, user: k.user} }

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
		return k.network == [16]byte{} && k.service == 0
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

// source is what TakeAttempt and Attempt have in common.
type source interface {
	GetAddress() []byte
	GetUserHash() uint32
	GetServiceHash() uint32
}

func checkSource(s source) *session.Error {
	return cmp.Or(check.Address("address", s.GetAddress()), CheckUserHash("user_hash", s.GetUserHash()))
}

// newAttemptKeys requires a source that checkSource accepts.
func newAttemptKeys(s source) attemptKeys {
	network, subnet := networkOf(s.GetAddress()), subnetOf(s.GetAddress())
	user, service := byUser|s.GetUserHash(), s.GetServiceHash()
	return attemptKeys{
		user:       key{network: network, user: user, service: service},
		address:    key{network: network, service: service},
		subnetUser: key{network: subnet, user: bySubnet | user, service: service},
		subnet:     key{network: subnet, user: bySubnet, service: service},
		account:    key{user: byAccount | user},
		hasAddress: len(s.GetAddress()) != 0,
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
