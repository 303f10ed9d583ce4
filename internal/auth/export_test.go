package auth

import "time"

// NewCheckQueueWith is NewPasswordCheckQueue with a custom source of random numbers from 0 to n-1.
func NewCheckQueueWith(concurrent, waiting int, random func(n int) int) *PasswordCheckQueue {
	q := NewPasswordCheckQueue(concurrent, waiting)
	q.random = random
	return q
}

// CountWork makes h add to blocks what each hash computes, in KiB times iterations.
func (h *Hasher) CountWork(blocks *uint64) {
	derive := h.derive
	h.derive = func(password, salt []byte, iterations, memoryKiB uint32, parallelism uint8, bytes uint32) []byte {
		*blocks += Argon2Params{MemoryKiB: memoryKiB, Iterations: iterations}.blockCount()
		return derive(password, salt, iterations, memoryKiB, parallelism, bytes)
	}
}

// DefaultDirectoryConfig returns the defaults documented in DirectoryConfig.
func DefaultDirectoryConfig(k DirectoryKind) DirectoryConfig {
	c := DirectoryConfig{
		Kind: k, Timeout: 3 * time.Second, MaxConnections: 8, ConfirmationLifetime: DefaultConfirmationLifetime,
		AllowedGroups: []string{AllGroups},
	}
	if k == Microsoft {
		c.UserPattern = accountPattern
	}
	return c
}

// BeforeHash makes h call f before each hash.
func (h *Hasher) BeforeHash(f func()) {
	derive := h.derive
	h.derive = func(password, salt []byte, iterations, memoryKiB uint32, parallelism uint8, bytes uint32) []byte {
		f()
		return derive(password, salt, iterations, memoryKiB, parallelism, bytes)
	}
}

// NewElementScanner returns the method scan of a new elementScanner.
func NewElementScanner() (scan func([]byte) int64) { return new(elementScanner).scan }

// SetYield replaces runtime.Gosched.
func (h *Hasher) SetYield(yield func()) { h.yield = yield }
