// Package e2e tests Hydrastore as a black box: real processes with their own data directories, real connections, a real
// load balancer, and real faults (kill -9, a wiped disk, a wrong join list). It contains only tests.
//
// go test ./e2e builds the binary once and runs the tests that need nothing else. With -tags integration it also uses
// the programs that scripts/ci-deps installs, repeats faults more often, and runs timing-sensitive tests alone.
// These environment variables apply:
//
//	HYDRASTORE_DOCKER=require   fails the Compose tests if there is no Docker engine, instead of skipping them
//	HYDRASTORE_E2E_BINARY=PATH  tests this binary instead of building one
//	HYDRASTORE_E2E_RACE=1       builds the binary with the race detector; time limits are then logged, not enforced
//	HYDRASTORE_E2E_KILLS=N      how often TestFailover_UnderLoad kills the leader (6; 20 with the integration tag)
//	HYDRASTORE_SOAK_SECONDS=N   how long TestSoak_ResourcesLevelOff runs; it checks memory and disk from 3600 on
//
// With -short every test that starts a process is skipped.
//
// Every process is killed through its handle when its test ends, and by the kernel (on Linux) if the test binary is
// killed. Every wait has a condition and a timeout. Unlike net/http, the tests' HTTP client never retries, so no
// failure is hidden.
package e2e
