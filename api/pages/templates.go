package pages

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"errors"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
)

//go:embed templates
var builtIn embed.FS

// passkeyScript is the only script. The Content-Security-Policy allows it on the page that asks for a second factor.
//
//go:embed passkey.js
var passkeyScript string

const (
	styleFile   = "style.css"
	contentType = "text/html; charset=utf-8"
)

// templates holds the parsed templates of all pages.
type templates struct {
	set *template.Template
	csp string // Content-Security-Policy: only this style, no scripts or other hosts
}

// ValidateTemplateDir validates a directory of template overrides.
func ValidateTemplateDir(dir string) error {
	_, err := loadTemplates(dir)
	return err
}

// loadTemplates parses the built-in templates with the overrides in dir. It renders each with sample data, so that
// errors surface at startup instead of in a user's browser.
func loadTemplates(dir string) (*templates, error) {
	files, err := fs.Sub(builtIn, "templates")
	if err != nil {
		return nil, err
	}
	names, err := fs.Glob(files, "*")
	if err != nil {
		return nil, err
	}
	if err := checkTemplateNames(dir, names); err != nil {
		return nil, err
	}
	style, err := readTemplate(files, dir, styleFile)
	if err != nil {
		return nil, err
	}
	t := &templates{csp: contentSecurityPolicy(style)}
	t.set = template.New("").Funcs(template.FuncMap{
		"style":         func() template.CSS { return template.CSS(style) },
		"passkeyScript": func() template.JS { return template.JS(passkeyScript) },
	})
	for _, name := range names {
		text, err := readTemplate(files, dir, name)
		if err == nil && name != styleFile {
			_, err = t.set.New(name).Parse(text)
		}
		if err != nil {
			return nil, prefixErrorWithTemplateDir(dir, err)
		}
	}
	for _, v := range templateValidationViews() {
		if err := t.set.ExecuteTemplate(io.Discard, v.Page+".html", v); err != nil {
			return nil, prefixErrorWithTemplateDir(dir, err)
		}
	}
	return t, nil
}

// checkTemplateNames rejects a file with an unknown name, because a misspelled page would be silently ignored.
func checkTemplateNames(dir string, known []string) error {
	if dir == "" {
		return nil
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	isKnown := false
	for _, f := range files {
		if ext := filepath.Ext(f.Name()); ext != ".html" && ext != ".css" {
			continue
		}
		if isKnown = slices.Contains(known, f.Name()); !isKnown {
			return fmt.Errorf("%s: there is no such page; use %s", filepath.Join(dir, f.Name()), strings.Join(known, ", "))
		}
	}
	if !isKnown {
		return fmt.Errorf("%s has no page; use %s", dir, strings.Join(known, ", "))
	}
	return nil
}

func readTemplate(files fs.FS, dir, name string) (string, error) {
	if dir != "" {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil || !errors.Is(err, fs.ErrNotExist) {
			return string(text), err
		}
	}
	text, err := fs.ReadFile(files, name)
	return string(text), err
}

// prefixErrorWithTemplateDir prefixes the operator's directory to the file, line and column that html/template reports.
func prefixErrorWithTemplateDir(dir string, err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return err
	}
	text := err.Error()
	for _, prefix := range []string{"html/template:", "template: "} {
		text = strings.TrimPrefix(text, prefix)
	}
	return errors.New(filepath.Join(dir, text))
}

// contentSecurityPolicy allows only this style, no scripts and no other hosts. It omits form-action, because Chromium
// applies that to the redirects after a login, and the site may redirect to other hosts.
func contentSecurityPolicy(style string) string {
	return "default-src 'none'; style-src " + hashSource(style) +
		"; img-src 'self' data:; font-src 'self' data:; base-uri 'none'; frame-ancestors 'none'"
}

// hashSource returns the Content-Security-Policy source that allows an inline style or script.
func hashSource(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// render returns a response with the rendered page.
func (t *templates) render(status int, v pageView) protocol.Response {
	var page bytes.Buffer
	err := t.set.ExecuteTemplate(&page, v.Page+".html", v)
	if err != nil { // although the template worked for all samples
		status, err = http.StatusInternalServerError, contract.ErrInternal("render a page", err)
		page.Reset()
	}
	csp := t.csp
	if v.Page == pagePrompt {
		csp += "; script-src " + hashSource(passkeyScript)
	}
	return protocol.Response{
		Status: status, ContentType: contentType, Body: page.Bytes(), Operation: v.Page, Err: err,
		Header: http.Header{
			"Content-Security-Policy": {csp}, "Referrer-Policy": {"same-origin"},
			"Cross-Origin-Opener-Policy": {"same-origin"}, // a script of the site that opens a page cannot read it
		},
	}
}
