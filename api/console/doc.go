// Package console shows admins in a browser who is logged in, what happened in the last day, and how the cluster is.
//
// Every page is HTML that the node writes, and works without JavaScript. One small script searches while one types, and
// refreshes what changes: it asks for the same address with the header Console-Part, and gets the template "live" of
// the page alone. All that the pages show and do goes through Service, with the key of the admin who is logged
// in. The console has no rule about sessions of its own.
package console
