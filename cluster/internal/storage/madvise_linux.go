package storage

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// releaseMappedPages releases the resident pages of a file that is mapped read-only. They are faulted back in on
// access. The library does not expose the address, so it is taken from /proc/self/maps. If that fails, nothing happens.
func releaseMappedPages(path string) {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(maps)) {
		if !strings.HasSuffix(line, " "+path+"\n") {
			continue
		}
		var begin, end uintptr
		var access string
		if _, err := fmt.Sscanf(line, "%x-%x %s", &begin, &end, &access); err != nil || access != "r--s" {
			continue
		}
		// This is only advice, so a failure is harmless.
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, begin, end-begin, syscall.MADV_DONTNEED)
	}
}
