// Package auth authenticates users, with the cluster's own argon2id password hashes or with LDAP directories.
package auth

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/session"
)

// Argon2Params are the argon2id costs. Every hash records them, so they can be raised later.
type Argon2Params struct {
	MemoryKiB   uint32
	Iterations  uint32
	Parallelism uint8
}

// DefaultArgon2Params returns OWASP's recommendation: 19 MiB, two passes, one lane (Password Storage Cheat Sheet,
// "Argon2id").
func DefaultArgon2Params() Argon2Params {
	return Argon2Params{MemoryKiB: 19 << 10, Iterations: 2, Parallelism: 1}
}

const (
	saltBytes = 16
	hashBytes = 32
	// Limits on the costs that a stored hash may demand.
	maxMemoryKiB  = 1 << 20
	maxIterations = 64
)

// HasherConfig configures a Hasher. A zero field selects its default.
type HasherConfig struct {
	Params     Argon2Params
	Concurrent int       // concurrent hashes; default: the number of CPUs
	Waiting    int       // waiting callers; further ones are rejected; default 256
	Random     io.Reader // default crypto/rand.Reader
}

// Hasher computes and verifies password hashes with bounded concurrency, so that a flood of logins cannot exhaust
// memory or CPUs. It is safe for concurrent use.
type Hasher struct {
	params       Argon2Params
	random       io.Reader
	slots        chan struct{}
	unknownSlots chan struct{}        // taken before slots; see WithCaller
	newPasswords *fairqueue.Semaphore // taken before slots; see HashFor
	waiting      atomic.Int64
	maxWaiting   int64
	decoy        string
	yield        func() // runtime.Gosched
	// argon2.IDKey
	derive func(password, salt []byte, iterations, memoryKiB uint32, parallelism uint8, bytes uint32) []byte
}

// inRange reports whether the costs are positive and within the limits.
func (p Argon2Params) inRange() bool {
	memoryInRange := 1 <= p.MemoryKiB && p.MemoryKiB <= maxMemoryKiB
	iterationsInRange := 1 <= p.Iterations && p.Iterations <= maxIterations
	return memoryInRange && iterationsInRange && p.Parallelism >= 1
}

// NewHasher returns a Hasher, or an error if the costs are out of range.
func NewHasher(c HasherConfig) (*Hasher, error) {
	if c.Params == (Argon2Params{}) {
		c.Params = DefaultArgon2Params()
	}
	if !c.Params.inRange() {
		return nil, fmt.Errorf(
			"argon2id costs %+v: memory must be 1 to %d KiB, iterations 1 to %d, parallelism at least 1",
			c.Params,
			maxMemoryKiB,
			maxIterations,
		)
	}
	if c.Concurrent <= 0 {
		c.Concurrent = runtime.GOMAXPROCS(0)
	}
	if c.Waiting <= 0 {
		c.Waiting = 256
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	h := &Hasher{
		params:       c.Params,
		random:       c.Random,
		slots:        make(chan struct{}, c.Concurrent),
		unknownSlots: make(chan struct{}, max(1, c.Concurrent-1)),
		newPasswords: fairqueue.NewSemaphore(max(2, c.Concurrent), "new passwords"),
		maxWaiting:   int64(c.Waiting),
		yield:        runtime.Gosched,
		derive:       argon2.IDKey,
	}
	var err error
	h.decoy, err = h.Hash(context.Background(), "")
	return h, err
}

// MaxConcurrency returns the maximum number of concurrent hashes.
func (h *Hasher) MaxConcurrency() int { return cap(h.slots) }

// Hash returns the PHC string of password, normalized by passwordpolicy.Prepare, with a new salt. Errors:
// session.CodeOverloaded if too many callers are waiting, or ctx's error.
func (h *Hasher) Hash(ctx context.Context, password string) (string, error) {
	password, _ = passwordpolicy.Prepare(password)
	salt := make([]byte, saltBytes)
	if _, err := io.ReadFull(h.random, salt); err != nil {
		return "", fmt.Errorf("generate salt: %w", err)
	}
	sum, err := h.compute(ctx, password, salt, h.params)
	if err != nil {
		return "", err
	}
	return phcHash{h.params, salt, sum}.String(), nil
}

// HashFor is Hash for a request that the PasswordCheckQueue has not admitted. The requests of one principal get at most
// half of the slots and wait in a queue of their own, so that no login waits for their backlog. Errors:
// session.CodeOverloaded, or ctx's error.
func (h *Hasher) HashFor(ctx context.Context, principal, password string) (string, error) {
	release, err := h.newPasswords.Acquire(ctx, principal)
	if err != nil {
		return "", err
	}
	defer release()
	return h.Hash(ctx, password)
}

// VerifyResult is the result of verifying a password.
type VerifyResult struct {
	OK bool
	// Outdated means that the hash should be recomputed, because it has lower argon2id costs than a new one or was
	// computed from the unnormalized password.
	Outdated bool
}

// Verify checks password against the stored hash. An empty hash stands for an unknown user or one without a password,
// and never matches. Every call costs at least as much as a new hash, so that timing does not reveal accounts with
// older hashes.
//
// Older hashes are of unnormalized passwords, so a password that passwordpolicy.Prepare changes is tried in both
// forms. Both are always computed, so that timing does not reveal which one matched.
func (h *Hasher) Verify(ctx context.Context, storedHash, password string) (VerifyResult, error) {
	known := storedHash != ""
	if !known {
		storedHash = h.decoy
	}
	parsed, err := parsePHC(storedHash)
	if err != nil {
		return VerifyResult{}, err
	}
	prepared, _ := passwordpolicy.Prepare(password)
	ok, err := h.matches(ctx, parsed, prepared)
	if err != nil {
		return VerifyResult{}, err
	}
	asTyped := false
	if password != prepared {
		if asTyped, err = h.matches(ctx, parsed, password); err != nil {
			return VerifyResult{}, err
		}
	}
	m := VerifyResult{OK: (ok || asTyped) && known}
	m.Outdated = m.OK && (asTyped || h.NeedsRehash(storedHash))
	return m, nil
}

// matches reports whether stored is the hash of exactly this string.
func (h *Hasher) matches(ctx context.Context, stored phcHash, text string) (bool, error) {
	sum, err := h.compute(ctx, text, stored.salt, stored.params)
	return err == nil && subtle.ConstantTimeCompare(sum, stored.sum) == 1, err
}

// NeedsRehash reports whether the stored hash is cheaper to attack than a new one, in blocks computed. Different
// parameters with the same total cost are not outdated, so that nodes with different settings do not rewrite each
// other's hashes.
func (h *Hasher) NeedsRehash(storedHash string) bool {
	p, err := parsePHC(storedHash)
	return err == nil && p.params.blockCount() < h.params.blockCount()
}

// blockCount is how many blocks of 1 KiB are computed.
func (p Argon2Params) blockCount() uint64 { return uint64(p.MemoryKiB) * uint64(p.Iterations) }

// timingEqualizationCost returns the costs of a dummy hash to compute after a hash with costs p, so that the two
// together take as much work as a new hash.
func (h *Hasher) timingEqualizationCost(p Argon2Params) Argon2Params {
	rest := h.params
	if p.blockCount() >= h.params.blockCount() {
		rest.MemoryKiB = 0
		return rest
	}
	rest.MemoryKiB = uint32((h.params.blockCount() - p.blockCount()) / uint64(rest.Iterations))
	return rest
}

type callerKey struct{}

// WithCaller tells a Hasher for whom it computes. Callers from unknown networks get all its slots but one: anybody can
// keep those busy with wrong passwords, and a processor must stay free for checks, the log and known users.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// maxRest limits the rest of a slot after a hash that was slow because the node is busy.
const maxRest = 200 * time.Millisecond

// compute returns once it has the hash. On a busy node its slot then rests for as long as the hash took, because hashes
// can otherwise occupy every processor.
func (h *Hasher) compute(ctx context.Context, password string, salt []byte, p Argon2Params) ([]byte, error) {
	release, err := h.acquireSlot(ctx)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	defer func() {
		go func() {
			fairqueue.YieldWhileBusy(min(time.Since(began), maxRest), h.yield)
			release()
		}()
	}()
	sum := h.derive([]byte(password), salt, p.Iterations, p.MemoryKiB, p.Parallelism, hashBytes)
	if rest := h.timingEqualizationCost(p); rest.MemoryKiB > 0 {
		h.derive([]byte(password), salt, rest.Iterations, rest.MemoryKiB, rest.Parallelism, hashBytes)
	}
	return sum, nil
}

// acquireSlot waits for a slot that the caller of ctx may use; see WithCaller.
func (h *Hasher) acquireSlot(ctx context.Context) (release func(), err error) {
	if caller, ok := ctx.Value(callerKey{}).(Caller); !ok || caller.Known {
		return h.acquireAnySlot(ctx)
	}
	select { // the PasswordCheckQueue bounds these waiters
	case h.unknownSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	releaseSlot, err := h.acquireAnySlot(ctx)
	if err != nil {
		<-h.unknownSlots
		return nil, err
	}
	return func() {
		releaseSlot()
		<-h.unknownSlots
	}, nil
}

func (h *Hasher) acquireAnySlot(ctx context.Context) (release func(), err error) {
	waiting := h.waiting.Add(1)
	defer h.waiting.Add(-1)
	if waiting > h.maxWaiting {
		return nil, &session.Error{
			Code:       session.CodeOverloaded,
			Message:    "too many logins are waiting for their password check",
			RetryAfter: time.Second,
		}
	}
	select {
	case h.slots <- struct{}{}:
		return func() { <-h.slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// phcHash is a hash in the PHC string format: $argon2id$v=19$m=19456,t=2,p=1$salt$hash.
type phcHash struct {
	params    Argon2Params
	salt, sum []byte
}

var errBadHash = errors.New("stored password hash is not a valid argon2id PHC string")

func (p phcHash) String() string {
	e := base64.RawStdEncoding
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, p.params.MemoryKiB, p.params.Iterations,
		p.params.Parallelism, e.EncodeToString(p.salt), e.EncodeToString(p.sum))
}

func parsePHC(text string) (phcHash, error) {
	var p phcHash
	parts := strings.Split(text, "$")
	if len(parts) != 6 || parts[0] != "" || parts[1] != "argon2id" || parts[2] != fmt.Sprintf("v=%d", argon2.Version) {
		return p, errBadHash
	}
	if _, err := fmt.Sscanf(parts[3], "m=%d,t=%d,p=%d", &p.params.MemoryKiB, &p.params.Iterations,
		&p.params.Parallelism); err != nil {
		return p, errBadHash
	}
	if p.params.MemoryKiB > maxMemoryKiB || p.params.Iterations > maxIterations || p.params.Iterations == 0 ||
		p.params.Parallelism == 0 {
		return p, errBadHash
	}
	var err1, err2 error
	p.salt, err1 = base64.RawStdEncoding.DecodeString(parts[4])
	p.sum, err2 = base64.RawStdEncoding.DecodeString(parts[5])
	if err1 != nil || err2 != nil || len(p.salt) == 0 || len(p.sum) != hashBytes {
		return p, errBadHash
	}
	return p, nil
}
