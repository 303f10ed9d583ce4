#!/usr/bin/env bash
# redis/go-redis 9.23.0: a cluster client writes into its caller's list of addresses.
#
# ClusterOptions.Addrs takes the first members to ask. The client appends each member that it hears of to that slice.
# append uses spare capacity where there is some, and that memory is the caller's. So what stands behind the list there
# is overwritten. Two clients of one list write to the same memory at once, which the race detector reports.
# A copy of the list for each client prevents it.
#
# The server is alicebob/miniredis 2.35.0, which says that it is the only member of a cluster.
#
# Seen: the second of four names is "not asked for" before the first command, and 127.0.0.1:PORT after it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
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
