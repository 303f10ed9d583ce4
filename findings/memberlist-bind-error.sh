#!/usr/bin/env bash
# hashicorp/memberlist 0.6.0: errors.Is does not recognize the error for a port that is in use.
#
# Create puts the cause into the text of its error, and does not wrap it. A program that chooses another port after
# errors.Is(err, syscall.EADDRINUSE) therefore never does, although the same test works for net.Listen.
#
# Observed: both messages end with "bind: address already in use". errors.Is is true for net.Listen, and false for
# memberlist.Create and memberlist.NewNetTransport.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.go <<'GO'
package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/hashicorp/memberlist"
)

// expect prints an error about a port in use, and exits unless errors.Is has the given result.
func expect(source string, err error, recognized bool) {
	is := errors.Is(err, syscall.EADDRINUSE)
	fmt.Printf("%s: errors.Is = %t: %v\n", source, is, err)
	if err == nil || !strings.HasSuffix(err.Error(), "address already in use") || is != recognized {
		fmt.Println("the behavior has changed")
		os.Exit(1)
	}
}

func main() {
	occupied, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	port := occupied.Addr().(*net.TCPAddr).Port

	_, err = net.Listen("tcp", occupied.Addr().String())
	expect("net.Listen", err, true)

	config := memberlist.DefaultLANConfig()
	config.BindAddr = "127.0.0.1"
	config.BindPort = port
	config.LogOutput = io.Discard
	_, err = memberlist.Create(config)
	expect("memberlist.Create", err, false)

	_, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{"127.0.0.1"}, BindPort: port})
	expect("memberlist.NewNetTransport", err, false)
}
GO
go mod init finding 2>/dev/null
go get github.com/hashicorp/memberlist@v0.6.0 2>/dev/null
go mod tidy 2>/dev/null
go run .
