package seal

import (
	"cmp"
	"math"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/session"
)

// SaltBytes and CheckBytes are the lengths in a Key.
const (
	SaltBytes  = 16
	CheckBytes = 16
)

// Key holds the public parameters of a seal key: enough to derive it from the passphrase and verify the result.
type Key struct {
	ID          uint32
	Salt        [SaltBytes]byte
	MemoryKiB   uint32
	Iterations  uint32
	Parallelism uint8
	Check       [CheckBytes]byte
	Uses        int // values that are sealed with it
}

// keyParameters is a message with the parameters of a key: a PutSealKey or a StoredSealKey.
type keyParameters interface {
	GetSalt() []byte
	GetMemoryKib() uint32
	GetIterations() uint32
	GetParallelism() uint32
	GetCheck() []byte
}

// parseKey validates the parameters of a key. The result has no ID.
func parseKey(m keyParameters) (Key, *session.Error) {
	err := cmp.Or(
		check.Len("salt", m.GetSalt(), SaltBytes),
		check.Range("memory_kib", m.GetMemoryKib(), 1, math.MaxUint32),
		check.Range("iterations", m.GetIterations(), 1, math.MaxUint32),
		check.Range("parallelism", m.GetParallelism(), 1, math.MaxUint8),
		check.Len("check", m.GetCheck(), CheckBytes),
	)
	if err != nil {
		return Key{}, err
	}
	return Key{
		Salt: [SaltBytes]byte(m.GetSalt()), Check: [CheckBytes]byte(m.GetCheck()),
		MemoryKiB: m.GetMemoryKib(), Iterations: m.GetIterations(), Parallelism: uint8(m.GetParallelism()),
	}, nil
}

func encodeKeys(keys []Key) (out []*fsmpb.StoredSealKey) {
	for _, k := range keys {
		out = append(out, &fsmpb.StoredSealKey{
			Id: k.ID, Salt: k.Salt[:], Check: k.Check[:],
			MemoryKib: k.MemoryKiB, Iterations: k.Iterations, Parallelism: uint32(k.Parallelism),
		})
	}
	return out
}
