// Package redis is a storelog.Store in Redis: a single server, one that Sentinels monitor, or a Redis Cluster. It needs
// version 7.0 or newer, or a compatible server.
//
// # Layout
//
// All keys share one hash tag. So one server of a cluster holds them all, and a failover rolls all of them back to the
// same point.
//
//	hydrastore:{log}:NAME  a record: its version, then its value
//	hydrastore:{log}       the names of all records, a sorted set
//	hydrastore:{log}wait   a dummy key that is written before WAIT
//
// Redis can silently drop transactions when it loads its append-only file. So a record is written by a single command,
// after its name. A crash in between leaves a name without a record, which Scan removes. A deletion is a transaction:
// if Redis drops it, the log's sweep deletes the record again.
//
// # Retries and durability
//
// Every write carries a new random version. A write whose response is lost is retried with the same version: if the
// record has it, the first attempt succeeded. See attempt.go.
//
// The write scripts also check storelog.WriteOptions.Required, so a write and its conditions are atomic.
//
// With Config.WaitReplicas the store sends WAIT after each read and each write, on the same connection (pipeline.go).
// The replicas then have all data that the caller has seen, so a failover undoes none of it.
package redis
