// Package sealing encrypts values before they enter the log and decrypts them for authorized callers. Each node derives
// the keys from its passphrases; the log holds only what is needed to verify them.
package sealing
