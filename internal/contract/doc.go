// Package contract is what the protocols, the services of a node and the state machine agree on: the Call that carries
// a caller's credentials, the service interfaces, scopes, request validation, limits and shared errors. The types that
// clients also see are in package session.
//
// All methods of the service interfaces are safe for concurrent use, return only *session.Error, and return within the
// node's request timeout or when ctx ends. A write whose ctx has ended may still be applied. Each protocol declares the
// methods that it uses.
//
// The package knows nothing of Raft, HTTP or disks, so that each of those can depend on it and none on another.
package contract
