// Package redis is a storelog.Store in Redis: in one server, in one that Sentinels guard, or in a Redis Cluster. It
// needs version 7.0 or newer, or a server that speaks as it does.
//
// # Layout
//
// All keys have one hash tag. So one server of a cluster has them all, and a failover takes all of them back to the
// same moment.
//
//	hydrastore:{log}:NAME  a record: its version, then its value
//	hydrastore:{log}       the names of all records, a sorted set
//	hydrastore:{log}wait   nothing; it is written before replicas are waited for
//
// Redis can leave out transactions without a word when it reads its append-only file. So a record is written by one
// command, after its name. Who stops in between leaves a name without a record, which Scan removes. A deletion is a
// transaction: where Redis leaves it out, the log's sweep deletes the record again.
//
// # Certainty
//
// Every write carries a new random version. A write whose answer is lost is sent again with the same version: if the
// record has it, the first try was done. See attempt.go.
//
// With Config.WaitReplicas the store sends WAIT after each question and each write, on the same connection
// (pipeline.go).
// What a caller has seen is on the replicas by then, so a failover undoes nothing that the caller concludes.
package redis
