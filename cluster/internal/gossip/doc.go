// Package gossip discovers live nodes. It is a thin, strict wrapper around hashicorp/memberlist.
//
// Its results are hints. Raft decides membership and leadership; gossip only reports addresses, round-trip times and
// unresponsive nodes. The pool's label is the cluster id and is authenticated with every packet, so two clusters never
// merge, whatever addresses they are given.
//
// memberlist calls its delegates with its lock held. The delegates here only copy their arguments into a table and
// signal waiters. They never call back into memberlist.
package gossip
