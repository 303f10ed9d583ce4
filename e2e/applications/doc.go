// Package applications tests real web applications that store their sessions over the Redis protocol. Each
// directory in testdata has one small application with one session library, such as Express with connect-redis.
// The package contains only tests.
//
// All applications have the same routes, so every client of the table is checked for the same properties. If a
// library violates a property, its row states the reason. The test fails if the row is wrong.
//
// An application is one process for each node of the store. It listens on 127.0.0.1:PORT, keeps its sessions at
// REDIS_URL for SESSION_SECONDS (1800), and prints "ready" when it listens.
//
//	GET /                  reads the session: {"user": "ann", "n": 3}; user is null if anonymous
//	POST /change           adds 1 to n in the session
//	POST /login?user=ann   gives the session a new id and logs the user in, as the framework does it
//	POST /logout           ends the session
//	POST /slow?file=PATH   reads the session, creates the file PATH.loaded, waits for the file PATH, then acts as /change
//	GET /list              {"sessions": 2}; 404 where the library has no list
//	POST /clear            ends all sessions; 404 where the library cannot
//
// The applications of TestFrameworks also keep their caches, rate limits, locks and queues at REDIS_URL. Each has its
// own routes and a scenario, which runs with the same expectations over Redis and over Hydrastore.
//
// TestQueues does the same for the libraries that need streams or bit fields.
//
// TestLogins_LogoutAndRevokeHold drives whole login stacks and generates docs/tested-applications.md.
//
// TestProposals_MakeUsersKnownAndARevokeHolds runs the command that is proposed for stacks without a built-in profile.
//
// TestSentinel_ClientsFailOver drives Redis client libraries in Sentinel mode; sentinel_test.go has their protocol.
//
// scripts/ci-deps installs the libraries in pinned versions outside of the tree. The tests need -tags integration.
package applications
