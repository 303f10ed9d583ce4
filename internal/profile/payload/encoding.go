package payload

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

// DecoderChains lists the alternative ways in which a value may be encoded. Each is a chain of decoders, outermost
// first.
type DecoderChains [][]decoder

// decoder must consume its whole source.
type decoder func(*inputCursor) any

var decoders = map[string]decoder{
	"json": decodeJSON, "devalue": decodeDevalueJSON, "msgpack": decodeMsgpack, "pickle": decodePickle, "java": decodeJava,
	"gob": decodeGob, "scs": decodeAlexedwardsSCSSession,
	"php": decodePHPValue, "php-session": decodePHPSession, "igbinary": decodeIgbinary, "marshal": decodeRubyMarshal,
	"rails-cache": decodeRailsCache,
	"text":        decodePlainText, "base64": decodeBase64, "zlib": decodeZlib, "gzip": decodeGzip,
	"django-signed": decodeDjangoSigned,
	"storable":      decodeStorable,
}

// ParseDecoderChains parses alternatives such as "base64 zlib json". docs/profiles.md lists the decoders.
func ParseDecoderChains(alternatives []string) (DecoderChains, error) {
	var encoding DecoderChains
	for _, names := range alternatives {
		var chain []decoder
		for name := range strings.FieldsSeq(names) {
			next := decoders[name]
			if prefix, ok := strings.CutPrefix(name, "prefix="); ok {
				next = func(s *inputCursor) any {
					s.expect(prefix)
					return s.takeRest()
				}
			}
			if next == nil {
				return nil, fmt.Errorf("unknown encoding %q", name)
			}
			chain = append(chain, next)
		}
		if chain == nil {
			return nil, errors.New("an encoding is empty")
		}
		encoding = append(encoding, chain)
	}
	return encoding, nil
}

// decode returns the result of the first alternative that succeeds. Libraries store "" for a session without data.
func (r *Reader) decode(text string, encoding DecoderChains) any {
	if text == "" {
		return nil
	}
	for _, chain := range encoding {
		if value := r.runDecoders(text, chain...); value != (UnreadableValue{}) {
			return value
		}
	}
	return UnreadableValue{}
}

func (r *Reader) runDecoders(value any, chain ...decoder) any {
	for _, decode := range chain {
		text, ok := value.(string)
		if !ok || !r.spendDecodingBudget(len(text)) {
			return UnreadableValue{}
		}
		s := &inputCursor{Reader: r, rest: text}
		value = decode(s)
		if s.failed || s.rest != "" {
			return UnreadableValue{}
		}
	}
	return value
}

func decodePlainText(s *inputCursor) any { return s.takeRest() }

// decodeBase64 accepts both alphabets, with or without padding.
func decodeBase64(s *inputCursor) any {
	encoding := base64.RawStdEncoding
	if strings.ContainsAny(s.rest, "-_") {
		encoding = base64.RawURLEncoding
	}
	if !s.budget.charge(len(s.rest) * 3 / 2) { // the decoded bytes, and their copy as a string
		return UnreadableValue{}
	}
	plain, err := encoding.DecodeString(strings.TrimRight(s.takeRest(), "=\r\n"))
	if err != nil {
		s.markDecodingFailed()
	}
	return string(plain)
}

// decodeDjangoSigned reads "base64:time:signature". A leading dot means zlib (django.core.signing.dumps).
func decodeDjangoSigned(s *inputCursor) any {
	body, compressed := strings.CutPrefix(s.takeUntil(':'), ".")
	s.takeUntil(':')
	s.takeRest()
	if compressed {
		return s.runDecoders(body, decodeBase64, decodeZlib)
	}
	return s.runDecoders(body, decodeBase64)
}
