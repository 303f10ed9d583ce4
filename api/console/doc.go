// Package console is the admin web interface: sessions, users, groups, applications, policies, the audit log and the
// cluster's status.
//
// Every page is server-rendered HTML and works without JavaScript. One small script adds incremental search and
// refresh: it requests the same URL with the Console-Part header and receives only the page's "live" template. All
// reads and writes go through Service with the logged-in admin's key. The console contains no session rules.
package console
