//go:build !integration

package fsm_test

import "testing"

// overExternalStores returns no replicas: Redis and DynamoDB need the integration tag.
func overExternalStores(*testing.T, *manualClock) []*replica { return nil }
