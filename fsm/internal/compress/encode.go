package compress

import (
	"encoding/base64"
	"encoding/binary"
)

// The parameters of the encoder. They are part of the log format.
const (
	minSaving     = 32 // bytes; every read must reverse the compression
	minMatch      = 6  // a copy takes three bytes, and the literal after it one more
	minBase64Run  = 16 // characters; they save four bytes
	maxCandidates = 4  // positions of the dictionary that are compared with one of the value
	// After each missesPerSkip positions without a match, the search advances in larger steps, up to maxStep. That
	// passes tokens quickly.
	missesPerSkip = 16
	maxStep       = 7

	hashedBytes = 4
	hashBits    = 15
)

// Encode returns the stored form of an original: a tag below 0x40 or from 0x80 to 0xbf, then any bytes. The result is
// never longer, and may be original itself. Equal originals have equal results.
func Encode(original []byte) Value {
	if len(original) <= minSaving || len(original) > MaxBytes {
		return original
	}
	out := append(make([]byte, 0, len(original)), original[0]|compressedBit)
	out = binary.LittleEndian.AppendUint16(out, uint16(len(original)))
	for rest := original[1:]; len(rest) > 0; {
		m := nextMatch(rest)
		out = appendUnmatched(out, rest[:m.start])
		if m.length > 0 {
			out = binary.LittleEndian.AppendUint16(appendHead(out, opCopy, m.length), uint16(m.offset))
		}
		rest = rest[m.start+m.length:]
	}
	if len(out) > len(original)-minSaving {
		return original
	}
	return out
}

func appendHead(dst []byte, kind, count int) []byte {
	return binary.AppendUvarint(dst, uint64(count*opKinds+kind))
}

// match says that length bytes from start on equal those of the dictionary from offset on.
type match struct{ start, offset, length int }

// nextMatch returns an early match in text, or an empty one at its end.
func nextMatch(text []byte) match {
	for at, misses := 0, 0; at+minMatch <= len(text); misses++ {
		var best match
		candidate := dictionaryIndex.latest[hash(text[at:])]
		for tried := 0; candidate != 0 && tried < maxCandidates; tried++ {
			if m := extendMatch(text, at, int(candidate)-1); m.length > best.length {
				best = m
			}
			candidate = dictionaryIndex.previous[candidate-1]
		}
		if best.length >= minMatch {
			return best
		}
		at += min(1+misses/missesPerSkip, maxStep)
	}
	return match{start: len(text)}
}

// extendMatch returns the longest match around a position in text and an offset in the dictionary.
func extendMatch(text []byte, at, offset int) match {
	after := 0
	for at+after < len(text) && offset+after < len(dictionary) && text[at+after] == dictionary[offset+after] {
		after++
	}
	if after < hashedBytes { // only the hashes were equal
		return match{}
	}
	before := 0
	for before < min(at, offset) && text[at-before-1] == dictionary[offset-before-1] {
		before++
	}
	return match{start: at - before, offset: offset - before, length: before + after}
}

// hash is Knuth's multiplicative hash of the first hashedBytes.
func hash(text []byte) uint32 {
	return binary.LittleEndian.Uint32(text) * 2654435761 >> (32 - hashBits)
}

// hashChains lists the offsets of the dictionary by their hash, the last first. It stores each offset plus one;
// 0 = none.
type hashChains struct {
	latest   [1 << hashBits]uint16
	previous [len(dictionary)]uint16
}

var dictionaryIndex = newHashChains([]byte(dictionary))

func newHashChains(text []byte) *hashChains {
	c := &hashChains{}
	for offset := 0; offset+hashedBytes <= len(text); offset++ {
		h := hash(text[offset:])
		c.previous[offset], c.latest[h] = c.latest[h], uint16(offset+1)
	}
	return c
}

// The Base64 alphabets of RFC 4648, as bits.
const (
	standardAlphabet = 1 << iota
	urlAlphabet
)

// alphabetsOf has the alphabets that contain a byte.
var alphabetsOf = func() (table [256]uint8) {
	for _, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789" {
		table[c] = standardAlphabet | urlAlphabet
	}
	table['+'], table['/'] = standardAlphabet, standardAlphabet
	table['-'], table['_'] = urlAlphabet, urlAlphabet
	return table
}()

// appendUnmatched appends the operations for text that the dictionary lacks. Tokens take six bits for each character.
func appendUnmatched(dst, text []byte) []byte {
	literalStart := 0
	for at := 0; at < len(text); {
		length, alphabets := base64Run(text[at:])
		if length < minBase64Run {
			at += max(length, 1)
			continue
		}
		length -= length % 4
		dst = appendLiteral(dst, text[literalStart:at])
		dst = appendBase64(dst, text[at:at+length], alphabets)
		at += length
		literalStart = at
	}
	return appendLiteral(dst, text[literalStart:])
}

// base64Run returns the length of the longest prefix of text that is in one alphabet, and the alphabets that it is in.
func base64Run(text []byte) (length int, alphabets uint8) {
	alphabets = standardAlphabet | urlAlphabet
	for length < len(text) && alphabets&alphabetsOf[text[length]] != 0 {
		alphabets &= alphabetsOf[text[length]]
		length++
	}
	return length, alphabets
}

func appendLiteral(dst, text []byte) []byte {
	if len(text) == 0 {
		return dst
	}
	return append(appendHead(dst, opLiteral, len(text)), text...)
}

// appendBase64 takes groups of four characters, which correspond one-to-one to three bytes.
func appendBase64(dst, text []byte, alphabets uint8) []byte {
	kind, encoding := opBase64URL, base64.RawURLEncoding
	if alphabets&standardAlphabet != 0 {
		kind, encoding = opBase64, base64.RawStdEncoding
	}
	dst, _ = encoding.AppendDecode(appendHead(dst, kind, len(text)/4), text) // all characters are in the alphabet
	return dst
}
