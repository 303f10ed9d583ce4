package xmlrpc

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"maps"
	"slices"
)

// ResponseStruct is a response struct. Its values are strings, int64s, or nil for an empty array.
type ResponseStruct map[string]any

const (
	head = xml.Header + "<methodResponse>"
	tail = "</methodResponse>\n"
)

// EncodeResponse encodes a successful response.
func EncodeResponse(o ResponseStruct) []byte {
	var b bytes.Buffer
	b.WriteString(head + "<params><param>")
	o.write(&b)
	b.WriteString("</param></params>" + tail)
	return b.Bytes()
}

// EncodeFault encodes an error response.
func EncodeFault(code int, text string) []byte {
	var b bytes.Buffer
	b.WriteString(head + "<fault>")
	ResponseStruct{"faultCode": int64(code), "faultString": text}.write(&b)
	b.WriteString("</fault>" + tail)
	return b.Bytes()
}

// write writes the struct as a value, with members sorted by name.
func (s ResponseStruct) write(b *bytes.Buffer) {
	b.WriteString("<value><struct>")
	for _, name := range slices.Sorted(maps.Keys(s)) {
		b.WriteString("<member><name>")
		writeEscaped(b, name)
		b.WriteString("</name><value>")
		switch v := s[name].(type) {
		case int64:
			fmt.Fprintf(b, "<int>%d</int>", v)
		case string:
			b.WriteString("<string>")
			writeEscaped(b, v)
			b.WriteString("</string>")
		default:
			b.WriteString("<array><data></data></array>")
		}
		b.WriteString("</value></member>")
	}
	b.WriteString("</struct></value>")
}

// writeEscaped writes XML-escaped text. Invalid characters become U+FFFD.
func writeEscaped(b *bytes.Buffer, text string) { _ = xml.EscapeText(b, []byte(text)) }
