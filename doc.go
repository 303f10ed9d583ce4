// Package hydrastore is the module root of Hydrastore, a clustered session store. It contains no code: the program is
// cmd/hydrastore and the Go client is package client. See README.md.
package hydrastore
