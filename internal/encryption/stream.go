package encryption

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
)

// A stream is an age file whose passphrase is the key. There is no public key, so only a holder of the key can write a
// file that Decrypt accepts.
const (
	ageMagic = "age-encryption.org/"
	// workFactor is the log2 of scrypt's cost. A random key of 256 bits needs no stretching.
	workFactor = 10
)

// Encrypt returns a writer that encrypts to w with the current key. position names where the stream is stored; it is
// written before the plaintext, and Decrypt verifies it. Close completes the stream and leaves w open.
func (r Keyring) Encrypt(w io.Writer, position string) (io.WriteCloser, error) {
	if !r.Enabled() {
		return nopCloser{w}, nil
	}
	recipient, err := age.NewScryptRecipient(r.keys[0].text)
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	recipient.SetWorkFactor(workFactor)
	stream, err := age.Encrypt(w, recipient)
	if err == nil {
		_, err = io.WriteString(stream, position)
	}
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	return stream, nil
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

// Decrypt returns the plaintext of a stream. It is authenticated in chunks of 64 KiB, and complete only at io.EOF.
// Errors: ErrKey, ErrUnencrypted, and ErrCorrupt, which the reader also returns.
func (r Keyring) Decrypt(source io.Reader, position string) (io.Reader, error) {
	in := bufio.NewReader(source)
	start, err := in.Peek(len(ageMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("decrypt: %w", err)
	}
	if string(start) != ageMagic {
		if err := r.RequireKey(None); err != nil {
			return nil, err
		}
		return in, nil
	}
	stream, err := age.Decrypt(in, ageIdentity(r))
	if errors.Is(err, ErrKey) {
		return nil, r.missingKeyError("another key")
	} else if err != nil {
		return nil, fmt.Errorf("%w: invalid header", ErrCorrupt) // age's message can quote the file
	}
	found := make([]byte, len(position))
	if _, err := io.ReadFull(stream, found); err != nil || string(found) != position {
		return nil, ErrCorrupt
	}
	return decryptingReader{stream}, nil
}

// ageIdentity is an age.Identity that tries each key.
type ageIdentity Keyring

func (i ageIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, k := range i.keys {
		if k.aead == nil {
			continue
		}
		passphrase, err := age.NewScryptIdentity(k.text)
		if err != nil {
			return nil, err
		}
		passphrase.SetMaxWorkFactor(workFactor)
		if fileKey, err := passphrase.Unwrap(stanzas); !errors.Is(err, age.ErrIncorrectIdentity) {
			return fileKey, err
		}
	}
	return nil, ErrKey
}

type decryptingReader struct{ stream io.Reader }

func (r decryptingReader) Read(p []byte) (int, error) {
	n, err := r.stream.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return n, err
}
