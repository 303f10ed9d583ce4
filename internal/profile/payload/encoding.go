package payload

import (
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Encoding is a list of alternatives. Each is a chain of decoders, outermost first.
type Encoding [][]decoder

// decoder must consume its whole source.
type decoder func(*source) any

var decoders = map[string]decoder{
	"json": readJSON, "devalue": devalue, "msgpack": msgpack, "pickle": pickle, "java": java, "gob": gob, "scs": scs,
	"php": phpValue, "php-session": phpSession, "igbinary": igbinary, "marshal": marshal, "rails-cache": railsCache,
	"text": text, "base64": unbase64, "zlib": unzlib, "gzip": gunzip, "django-signed": djangoSigned,
	"storable": storable,
}

// ParseEncoding parses alternatives such as "base64 zlib json". docs/profiles.md lists the decoders.
func ParseEncoding(alternatives []string) (Encoding, error) {
	var encoding Encoding
	for _, names := range alternatives {
		var chain []decoder
		for name := range strings.FieldsSeq(names) {
			next := decoders[name]
			if prefix, ok := strings.CutPrefix(name, "prefix="); ok {
				next = func(s *source) any {
					s.expect(prefix)
					return s.all()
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
func (r *Reader) decode(text string, encoding Encoding) any {
	if text == "" {
		return nil
	}
	for _, chain := range encoding {
		if value := r.run(text, chain...); value != (Unreadable{}) {
			return value
		}
	}
	return Unreadable{}
}

func (r *Reader) run(value any, chain ...decoder) any {
	for _, decode := range chain {
		text, ok := value.(string)
		if !ok || !r.spend(len(text)) {
			return Unreadable{}
		}
		s := &source{Reader: r, rest: text}
		if value = decode(s); s.failed || s.rest != "" {
			return Unreadable{}
		}
	}
	return value
}

func text(s *source) any { return s.all() }

// unbase64 accepts both alphabets, with or without padding.
func unbase64(s *source) any {
	encoding := base64.RawStdEncoding
	if strings.ContainsAny(s.rest, "-_") {
		encoding = base64.RawURLEncoding
	}
	plain, err := encoding.DecodeString(strings.TrimRight(s.all(), "=\r\n"))
	if err != nil {
		s.fail()
	}
	return string(plain)
}

func unzlib(s *source) any { return s.inflate(zlib.NewReader(strings.NewReader(s.all()))) }

func gunzip(s *source) any { return s.inflate(gzip.NewReader(strings.NewReader(s.all()))) }

func (r *Reader) inflate(in io.Reader, err error) any {
	if err != nil {
		return Unreadable{}
	}
	var out strings.Builder
	_, err = io.CopyBuffer(&out, io.LimitReader(in, int64(maxInflatedBytes-r.inflated+1)), make([]byte, 4096))
	if r.inflated += out.Len(); err != nil || r.inflated > maxInflatedBytes {
		return Unreadable{}
	}
	r.work += workPerByte * out.Len()
	return out.String()
}

// djangoSigned reads "base64:time:signature". A leading dot means zlib (django.core.signing.dumps).
func djangoSigned(s *source) any {
	body, compressed := strings.CutPrefix(s.until(':'), ".")
	s.until(':')
	s.all()
	if compressed {
		return s.run(body, unbase64, unzlib)
	}
	return s.run(body, unbase64)
}
