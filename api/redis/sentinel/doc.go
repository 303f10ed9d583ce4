// Package sentinel serves the discovery protocol of Redis Sentinel, so that a client library finds a node without a
// load balancer. Every node accepts writes, so each names itself as the master. ADR 114 explains the design.
//
//  1. A client asks the Sentinels in its list for the master, and connects to the Redis port of the first that replies.
//  2. A node that cannot serve requests closes its Sentinel and Redis connections, so the client asks the next one.
//  3. Each node probes the Sentinel ports of its peers. When one stops replying, the node waits until it has reached a
//     quorum again, and then publishes +switch-master with its own address.
//
// The port serves no application data and requires no key. A connection's memory is bounded by a constant.
package sentinel
