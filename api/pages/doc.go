// Package pages serves the browser pages that a protected site needs: login, logout and "My devices".
//
// The pages are plain HTML forms that work without JavaScript and load nothing from other hosts. Every change is a
// same-origin POST. The API server sets the cookie (protocol.Response.Cookie), and the service authorizes each
// operation.
//
// All visible text is in templates/. An operator can override each file from a directory, for example to translate it.
package pages
