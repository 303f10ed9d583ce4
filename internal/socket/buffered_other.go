//go:build !linux

package socket

import "net"

// BufferedBytes returns 0, because only the version for Linux asks the kernel.
func BufferedBytes(net.Conn) int64 { return 0 }

// BufferedBytes returns 0.
func (*Unsent) BufferedBytes() int64 { return 0 }

// TotalBufferedBytes returns the sum of BufferedBytes, which is 0.
func TotalBufferedBytes() (bytes int64, known bool) { return 0, true }
