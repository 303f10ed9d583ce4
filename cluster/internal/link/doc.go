// Package link is the peer port: one TCP port that carries Raft and the peers' calls, always over TLS 1.3.
//
// Every connection begins with a handshake in which both sides say who they are (node id, cluster id), what the
// connection is for (Purpose) and prove that they belong together: by the operator's certificates, or by an HMAC of the
// gossip key that covers the TLS connection. After it the connection is either handed to Raft as a plain byte stream or
// carries framed, multiplexed calls.
//
// The package knows nothing of sessions, membership or Raft's state. DESIGN.md has the flow, the formats and
// the trade-offs.
package link
