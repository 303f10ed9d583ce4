// Package payload finds the logged-in user in the values that session libraries store. It only reads: no value makes it
// call or look up a class.
//
// Every function is safe for any input. Reading stops at [maxNodes] parts, at a depth of [maxDepth], and at
// [maxUnpacked] bytes from compressed data. What cannot be read has no user. The caller limits the length of a value.
//
// Each format has a file: json.go, php.go, igbinary.go, pickle.go, marshal.go, msgpack.go, gob.go and java.go. They all
// build the same tree: an object for anything with parts, and plain strings for texts and whole numbers.
package payload
