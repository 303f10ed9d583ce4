package storage

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// forgetMapped lets go of the pages of a file that is mapped for reading. They come back when they are read. The
// library that maps the file does not say where, but the system does. Where it does not, nothing is done.
func forgetMapped(path string) {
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
		// It is advice: no harm if it is refused.
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, begin, end-begin, syscall.MADV_DONTNEED)
	}
}
