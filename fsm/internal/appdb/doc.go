// Package appdb holds the Redis databases of applications: their plain keys, the indexes of their session keys, WATCH
// markers, tombstones and quotas. It runs the commands of package keyspace on them.
//
// A session key is an ordinary session, which package fsm stores. The two packages meet in one place: appdb reads and
// writes sessions through [Sessions], and fsm reports each change with [Table.IndexSession], [Table.UnindexSession],
// [Table.SessionUsed] and [Table.SessionEnded].
//
// A transaction runs on an overlay, which only reads the state. Reads and scripts discard the overlay, and
// [Table.Transact] commits it.
package appdb
