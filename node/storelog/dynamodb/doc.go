// Package dynamodb is a storelog.Store in one table of Amazon DynamoDB.
//
// # Layout
//
// The table's only key is the partition key username, a string. A record is one item:
//
//	username  S  "log#" and the record's name
//	version   S  new and random with every write; writes are conditional on it
//	data      B  the value
//
// Reads are strongly consistent. A Scan reads the whole table, in DynamoDB's own order.
//
// # Certainty
//
// A write whose answer is lost is sent again with the same version. If its condition fails then, the item says whether
// the first try was done. See attempt.go.
package dynamodb
