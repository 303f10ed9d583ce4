package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"html/template"
	"net/http"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

//go:embed templates
var files embed.FS

const contentType = "text/html; charset=utf-8"

// templates are all pages, ready to be shown.
type templates struct {
	pages    map[string]*template.Template
	security string // the Content-Security-Policy: the console's own style and script, and no other host
}

func parseTemplates(names []string) (*templates, error) {
	style, err := files.ReadFile("templates/style.css")
	if err != nil {
		return nil, err
	}
	script, err := files.ReadFile("templates/script.js")
	if err != nil {
		return nil, err
	}
	common, err := template.New("").Funcs(template.FuncMap{
		"style":  func() template.CSS { return template.CSS(style) },
		"script": func() template.JS { return template.JS(script) },
		"count":  number[int], "number": number[uint64], "timeout": exactly, "span": spanText, "pieces": pieces,
		"size": func(bytes int64) string { return humanize.IBytes(uint64(bytes)) },
	}).ParseFS(files, "templates/frame.html", "templates/parts.html")
	if err != nil {
		return nil, err
	}
	t := &templates{pages: map[string]*template.Template{}, security: "default-src 'none'; style-src " + hashOf(style) +
		"; script-src " + hashOf(script) + "; connect-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; " +
		"frame-ancestors 'none'"}
	for _, name := range names {
		one, err := common.Clone()
		if err == nil {
			t.pages[name], err = one.ParseFS(files, "templates/"+name+".html")
		}
		if err != nil {
			return nil, err
		}
	}
	return t, nil
}

// hashOf names the one text that a browser may use.
func hashOf(text []byte) string {
	sum := sha256.Sum256(text)
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// show makes the answer that shows a page, or the part of it that changes.
func (t *templates) show(status int, f frame, part bool) protocol.Response {
	name := "frame"
	if part {
		name = "live"
	}
	var shown bytes.Buffer
	err := t.pages[f.Page].ExecuteTemplate(&shown, name, f)
	if err != nil {
		status, err = http.StatusInternalServerError, session.ErrInternal("show the console", err)
		shown.Reset()
	}
	return protocol.Response{
		Status: status, ContentType: contentType, Body: shown.Bytes(), Operation: f.Page, Err: err,
		Header: http.Header{
			"Content-Security-Policy": {t.security}, "Referrer-Policy": {"same-origin"}, "X-Frame-Options": {"DENY"},
		},
	}
}
