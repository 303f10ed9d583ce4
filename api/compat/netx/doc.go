// Package netx implements NetX's JSON-RPC API for session keys: authenticate, setUserPreference (with which clients
// "tickle" a session) and a few more methods. docs/protocols/netx.md marks those that NetX does not document.
//
// The protocol is JSON-RPC 2.0 with NetX's restrictions: positional parameters only, no batches. It sees only sessions
// of the policy "netx".
package netx
