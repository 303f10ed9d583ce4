// Package dynamodb implements storelog.Store on one Amazon DynamoDB table.
//
// # Layout
//
// The table's only key is the string partition key username. A record is one item:
//
//	username  S  "log#" and the record's name
//	version   S  random for every write; writes are conditional on it
//	data      B  the value
//
// Reads are strongly consistent. A Scan reads the whole table in DynamoDB's order.
//
// # Lost responses
//
// A write whose response is lost is sent again with the same version. If its condition then fails, the item's version
// shows whether the first attempt succeeded. See attempt.go.
package dynamodb
