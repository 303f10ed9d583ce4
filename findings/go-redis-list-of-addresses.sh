#!/usr/bin/env bash
# redis/go-redis 9.23.0: a cluster client writes into the caller's address slice.
#
# ClusterOptions.Addrs lists the seed nodes, and the client appends each node that it discovers to that slice. If the
# slice has spare capacity, append overwrites the caller's memory after it. Two clients that share a slice write to the
# same memory concurrently, which the race detector reports. Giving each client a copy prevents this.
#
# The server is alicebob/miniredis 2.35.0, which reports itself as the only member of a cluster.
#
# Observed: the second of four names is "not asked for" before the first command, and 127.0.0.1:PORT after it.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"
cat > main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
)

func main() {
	server := miniredis.NewMiniRedis()
	if err := server.Start(); err != nil {
		panic(err)
	}
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Addr())
	names := []string{net.JoinHostPort("localhost", port), "not asked for", "nor this", "nor that"}
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: names[:1]})
	defer client.Close()
	fmt.Println("before:", names)
	if err := client.Set(context.Background(), "key", "value", 0).Err(); err != nil {
		panic(err)
	}
	fmt.Println("after: ", names)
	if names[1] == "not asked for" {
		fmt.Println("CHANGED: the caller's names are as they were")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2> /dev/null
go get github.com/redis/go-redis/v9@v9.23.0 github.com/alicebob/miniredis/v2@v2.35.0 2> /dev/null
go mod tidy 2> /dev/null
go run .
