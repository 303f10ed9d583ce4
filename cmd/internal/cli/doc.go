// Package cli implements the hydrastore command line: flags, prompts, output and exit codes.
//
// Program is the entry point; main only adds signal handling and exits. Client commands use the public API and do not
// depend on node internals. The server and dev commands start nodes.
package cli
