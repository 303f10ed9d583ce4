// Package link implements the peer port: one TCP port that carries Raft and peer RPC, always over TLS 1.3.
//
// Every connection begins with a handshake in which both sides send their identity (node id, cluster id) and the
// connection's purpose. They authenticate with the operator's certificates, or with an HMAC of the gossip key bound to
// the TLS connection. The connection is then passed to Raft as a byte stream, or carries framed, multiplexed calls.
//
// The package knows nothing of sessions, membership or Raft state. DESIGN.md describes the flow, the formats and the
// trade-offs.
package link
