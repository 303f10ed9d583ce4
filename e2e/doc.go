// Package e2e tests Hydrastore from outside: real hydrastore processes with their own disks, real connections, a real
// load balancer in front, and faults that are real too (kill -9, a wiped disk, a wrong join list). It holds tests
// alone.
//
// go test ./e2e builds the binary once and runs the tests that need nothing else. With -tags integration it also uses
// the programs that scripts/ci-deps installs, repeats faults more often, and runs timing-sensitive tests alone.
// These environment variables apply:
//
//	HYDRASTORE_DOCKER=require   fails the Compose tests if there is no Docker engine, instead of skipping them
//	HYDRASTORE_E2E_BINARY=PATH  tests this binary in place of building one
//	HYDRASTORE_E2E_RACE=1       builds the binary with the race detector; limits of time are then printed, not judged
//	HYDRASTORE_E2E_KILLS=N      how often TestFailover_UnderLoad kills the leader (6; 20 with the integration tag)
//
// With -short every test that starts a process is skipped.
//
// Every process is ended by its own handle when its test ends, and by the kernel (on Linux) when the tests themselves
// are killed. Waits have a bound and wait for a fact. The tests' HTTP client repeats nothing, unlike net/http's, which
// sends some requests again without telling: what fails here has failed once.
package e2e
