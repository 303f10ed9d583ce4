// Package dev runs a three-node development cluster in one process, with real Raft, gossip and HTTP on 127.0.0.1 and a
// data directory per node. It demonstrates login, check and logout, and prints the equivalent curl commands.
package dev
