package secondfactor

import (
	"bytes"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

const (
	recoveryCodeCount = 10
	// recoveryCodeBytes gives 120 bits. From 112 bits on, a plain hash protects a code (OWASP ASVS 5.0, 6.5.2).
	recoveryCodeBytes = 15
	recoveryCodeGroup = 6 // characters between hyphens
)

func hashRecoveryCode(code string) []byte {
	sum := sha256.Sum256([]byte(normalizeCode(code)))
	return sum[:]
}

// ReplaceRecoveryCodes generates a new set of recovery codes, and stores their hashes in f.
func ReplaceRecoveryCodes(f *fsmpb.SecondFactors, random io.Reader) (codes []string, err error) {
	raw := make([]byte, recoveryCodeCount*recoveryCodeBytes)
	if _, err := io.ReadFull(random, raw); err != nil {
		return nil, fmt.Errorf("generate recovery codes: %w", err)
	}
	f.RecoveryHashes = nil
	for part := range slices.Chunk(raw, recoveryCodeBytes) {
		groups := slices.Collect(slices.Chunk(base32.StdEncoding.AppendEncode(nil, part), recoveryCodeGroup))
		code := strings.ToLower(string(bytes.Join(groups, []byte("-"))))
		codes, f.RecoveryHashes = append(codes, code), append(f.RecoveryHashes, hashRecoveryCode(code))
	}
	return codes, nil
}

// UseRecoveryCode reports whether code is an unused recovery code, and removes it from f.
func UseRecoveryCode(f *fsmpb.SecondFactors, code string) bool {
	hash, before := hashRecoveryCode(code), len(f.RecoveryHashes)
	f.RecoveryHashes = slices.DeleteFunc(f.RecoveryHashes, func(h []byte) bool { return bytes.Equal(h, hash) })
	return len(f.RecoveryHashes) < before
}
