package config

import (
	"cmp"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	keyMemory      = "limits.memory"
	minMemory Size = 256 << 20
	maxMemory Size = 1 << 46
)

func (l *loader) memory() {
	if m := l.config.Limits.Memory; m != 0 && (m < minMemory || m > maxMemory) {
		l.problem(keyMemory, "0 or a size from %v to 65536GiB is needed here, this is %v", new(minMemory), &m)
	}
}

// MemoryBytes returns the memory that the node may use: limits.memory, or else the smaller of the cgroup limit and the
// physical memory. It assumes 1 GiB where the operating system reports neither.
func (l Limits) MemoryBytes() int64 {
	if l.Memory != 0 {
		return int64(l.Memory)
	}
	var smallest uint64
	for _, detect := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		if bytes, err := detect(); err == nil && bytes > 0 {
			smallest = min(cmp.Or(smallest, uint64(maxMemory)), bytes)
		}
	}
	return int64(cmp.Or(smallest, 1<<30))
}
