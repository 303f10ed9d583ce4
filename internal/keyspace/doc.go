// Package keyspace implements the data commands of Redis as pure functions over a transaction ([Tx]). One command is
// one function and one row in the table of its file. The same function serves reads at any node, writes in the state
// machine, MULTI and scripts.
//
// The package has no network, clock or random source. Every replica runs each write, so a command's behaviour is part
// of the log format: it depends on the arguments and the Tx alone, never on map order or the platform.
//
// Redis 8 is the specification, error messages included.
package keyspace
