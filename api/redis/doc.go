// Package redis is the connection layer of the Redis protocol (RESP2 and RESP3). It implements the commands that
// concern a connection, and passes data commands and scripts to a [contract.Keyspace].
//
// # Request flow
//
// Each connection has one goroutine, which alone writes to the socket. A slow client therefore delays only itself.
//
//  1. The reader parses a command and charges it to the connection's memory account.
//  2. A data command, or a whole MULTI block, joins the current batch as one transaction.
//  3. The batch is executed when the input runs dry, when it is full, or before a connection command. A pipeline thus
//     shares its round trips through the cluster.
//  4. The replies are written in order. While a write stalls, a temporary goroutine reads ahead, because many clients
//     send a whole pipeline before they read.
//
// Subscribers and blocked clients also wait in a read of their socket, so they notice a disconnect. The hub of their
// application receives the events of the state machine, and wakes them by expiring the read deadline.
//
// # Limits
//
// Every command, buffer and wait has a limit: see [Config]. Before AUTH a connection has one small buffer, a few
// seconds and a few attempts. github.com/tidwall/redcon is not used because it has no such limits and lacks RESP3.
package redis
