// Package pages serves the browser pages that a protected site needs: login and logout, single sign-on, password and
// second factors, "My devices", and access denied.
//
// The pages are plain HTML forms that load nothing from other hosts. Only passkeys need JavaScript. Every form is a
// same-origin POST. The API server sets the cookie (protocol.Response.Cookie), and the service authorizes each
// operation.
//
// All visible text is in templates/. An operator can override each file from a directory, for example to translate it.
package pages
