// Package docs runs the commands in README.md, docs and examples as a reader would: block by block, with one shell per
// page. It contains only tests and runs on Linux.
//
// # Writing a page
//
// Write the commands and paste their output. Each code block declares its kind:
//
//	sh       commands; each must succeed
//	console  commands after "$ " and their output; without a command, the output of a running server
//	others   not run; saved as a file if the line above ends with its name, as in "`shop.mjs`:"
//
// Times, IDs and keys may differ from those on the page, and … matches anything. Later commands may use the IDs and
// keys that the page shows, with … for the rest of a word. Servers keep running until the page ends.
//
// Comments declare setup steps, such as starting a cluster or stopping it with Ctrl-C:
//
//	<!-- run first: hydrastore dev -->
//	<!-- run first: hydrastore login admin -->
//	<!-- stop all servers -->
//
// Confirmation prompts get "yes", and password prompts get the correct password.
//
// A block that needs Docker or systemd is run by another test, whose file the comment names. That test selects the
// block by a text that it contains: fromPage in Go, from_page or type_in in a script.
//
//	<!-- run by: deploy/debian/test -->
//
// A block that no test can run gives the reason, and is counted in notRunBlocks:
//
//	<!-- not run: takes an hour -->
//
// Each page has a private, writable view of the repository, the network, /etc and /var/lib. There is no internet
// access.
package docs
