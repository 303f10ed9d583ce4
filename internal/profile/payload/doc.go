// Package payload reads fields from serialized session values. It never looks up or calls a class, and it is safe for
// any input: time and memory are at most proportional to the size of the value after decompression, and a [Budget]
// bounds both.
//
// A decoded value is a string (text or an integer), a bool, nil (null or a float), [UnreadableValue], or a container,
// which only a [Reader] can inspect. Readers keep only the members that a path names. Unneeded parts of JSON and
// MessagePack are skipped without being decoded; the other formats have back-references, so their readers keep an entry
// for each value that may be referenced.
package payload
