package socket

import (
	"net"
	"os"
	"syscall"
	"unsafe"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// BufferedBytes returns the memory that the kernel holds for the input and output of a connection, including its
// overhead for each packet. It does not block, and returns 0 for a closed connection or one without a socket.
func BufferedBytes(conn net.Conn) int64 {
	if c, ok := conn.(syscall.Conn); ok {
		return bufferedBytes(c)
	}
	return 0
}

// BufferedBytes is the function of that name for a closed connection. Its socket also keeps the unread input.
func (u *Unsent) BufferedBytes() int64 { return bufferedBytes(u.file) }

// bufferedBytes reads the figures that ss(8) shows as skmem.
func bufferedBytes(c syscall.Conn) int64 {
	var info [unix.SK_MEMINFO_VARS]uint32 // stays zero after an error
	size := uint32(unsafe.Sizeof(info))
	control(c, func(fd int) {
		_, _, _ = unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	})
	return int64(info[unix.SK_MEMINFO_RMEM_ALLOC]) + int64(info[unix.SK_MEMINFO_WMEM_QUEUED])
}

// TotalBufferedBytes returns the memory of all TCP connections of the machine, also in other network namespaces. It
// returns false if the kernel does not report that.
func TotalBufferedBytes() (bytes int64, known bool) {
	self, err := procfs.NewFS("/proc/self")
	if err != nil {
		return 0, false
	}
	stats, err := self.NetSockstat()
	if err != nil {
		return 0, false
	}
	for _, p := range stats.Protocols {
		if p.Protocol == "TCP" && p.Mem != nil {
			return int64(*p.Mem) * int64(os.Getpagesize()), true
		}
	}
	return 0, false
}
