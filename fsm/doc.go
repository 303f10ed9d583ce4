// Package fsm is the replicated state of Hydrastore: sessions, users and policies, and the commands that change them.
//
// It uses no network, clock, random source or disk. The same log produces the same state, and a byte-identical
// snapshot, on every node and in every run. DESIGN.md describes the design.
//
// Timestamps are milliseconds since the Unix epoch and come only from the log. Durations are milliseconds.
package fsm
