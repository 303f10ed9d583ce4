// Package repotest checks the repository itself: links and cited tests in the documentation, the list of dependencies,
// the container image's sources, and rules for Go code that no linter covers. It contains only tests.
package repotest
