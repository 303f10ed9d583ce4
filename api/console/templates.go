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
	"github.com/hydrastore/hydrastore/internal/contract"
)

//go:embed templates
var files embed.FS

const contentType = "text/html; charset=utf-8"

// templates holds the parsed templates of all pages.
type templates struct {
	pages map[string]*template.Template
	csp   string // Content-Security-Policy: only the console's style and script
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
		"count":  formatNumber[int], "number": formatNumber[uint64], "timeout": formatTimeout, "span": formatDuration,
		"pieces": splitBacktickedCommands,
		"size":   func(bytes int64) string { return humanize.IBytes(uint64(bytes)) },
	}).ParseFS(files, "templates/frame.html", "templates/parts.html")
	if err != nil {
		return nil, err
	}
	t := &templates{pages: map[string]*template.Template{}, csp: "default-src 'none'; style-src " + cspHash(style) +
		"; script-src " + cspHash(script) + "; connect-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; " +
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

// cspHash returns the Content-Security-Policy hash source for an inline style or script.
func cspHash(text []byte) string {
	sum := sha256.Sum256(text)
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// render returns a response with a full page or only its dynamic part.
func (t *templates) render(status int, f templateData, partial bool) protocol.Response {
	name := "frame"
	if partial {
		name = "live"
	}
	var view bytes.Buffer
	err := t.pages[f.Page].ExecuteTemplate(&view, name, f)
	if err != nil {
		status, err = http.StatusInternalServerError, contract.ErrInternal("render the console", err)
		view.Reset()
	}
	return protocol.Response{
		Status: status, ContentType: contentType, Body: view.Bytes(), Operation: f.Page, Err: err,
		Header: http.Header{
			"Content-Security-Policy": {t.csp}, "Referrer-Policy": {"same-origin"}, "X-Frame-Options": {"DENY"},
		},
	}
}
