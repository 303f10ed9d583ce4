package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// deviceBytesWritten returns how much has been written to the block device of a directory, or 0 if it has none, as on
// tmpfs. The write_bytes of /proc/PID/io would overstate BoltDB: Linux charges a whole large folio, up to 2 MiB, for a
// write to one of its pages.
func deviceBytesWritten(dir string) (int64, error) {
	const sectorsWrittenField, sectorBytes = 6, 512 // see block/stat.rst in the kernel's documentation
	var info unix.Stat_t
	if err := unix.Stat(dir, &info); err != nil {
		return 0, fmt.Errorf("stat %s: %w", dir, err)
	}
	path := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(info.Dev), unix.Minor(info.Dev))
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(text))
	if len(fields) <= sectorsWrittenField {
		return 0, fmt.Errorf("read %s: it has only %d fields", path, len(fields))
	}
	sectors, err := strconv.ParseInt(fields[sectorsWrittenField], 10, 64)
	return sectors * sectorBytes, err
}
