package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

// confine moves a server that has just started into a new control group below parent, which limits its memory and that
// of its children to capacityMemory. The page cache counts, too. The group is removed when the server stops. Without a
// parent, confine does nothing.
func (s *server) confine(parent string) error {
	if parent == "" {
		return nil
	}
	pid := strconv.Itoa(s.command.Process.Pid)
	group := filepath.Join(parent, "hydrastore-bench-"+pid)
	if err := os.Mkdir(group, 0o700); err != nil {
		return fmt.Errorf("create a control group: %w", err)
	}
	s.cgroup = group
	limit := filepath.Join(group, "memory.max")
	if _, err := os.Stat(limit); errors.Is(err, fs.ErrNotExist) {
		limit = filepath.Join(group, "memory.limit_in_bytes") // cgroup v1
	}
	err := errors.Join(
		os.WriteFile(limit, []byte(strconv.Itoa(capacityMemory)), 0o600),
		os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(pid), 0o600),
	)
	if err != nil {
		return fmt.Errorf("limit memory; -cgroup must be a directory with the memory controller: %w", err)
	}
	return nil
}
