//go:build race

package node_test

import "time"

// electionTimeout is long under the race detector, which slows the nodes. These tests measure no latency.
const electionTimeout = 2 * time.Second
