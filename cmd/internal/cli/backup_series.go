package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	seriesPrefix = "hydrastore-"
	seriesSuffix = ".backup"
	seriesTime   = "20060102T150405Z" // sorts by time
	// seriesRetry is the delay before a failed backup is retried, unless the next one is due sooner.
	seriesRetry = time.Minute
)

// periodicBackup makes periodic backups until it is stopped.
type periodicBackup struct {
	every time.Duration
	keep  int
	dir   string
	save  func(ctx context.Context, name string) error
	logf  func(format string, args ...any)
}

func (s *periodicBackup) run(ctx context.Context) error {
	for {
		pause := s.every
		if err := s.backUpAndPrune(ctx); err != nil && ctx.Err() == nil {
			pause = min(pause, seriesRetry)
			s.logf("backup failed, retrying in %v: %v", pause, err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}
	}
}

// backUpAndPrune makes one backup and only then deletes the oldest ones, so a failure loses no file.
func (s *periodicBackup) backUpAndPrune(ctx context.Context) error {
	name := seriesPrefix + time.Now().UTC().Format(seriesTime) + seriesSuffix
	if err := s.save(ctx, filepath.Join(s.dir, name)); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.dir) // sorted by name
	if err != nil {
		return fmt.Errorf("list old backups: %w", err)
	}
	var backups []string
	for _, e := range entries {
		if e.Type().IsRegular() && isPeriodicBackupFile(e.Name()) {
			backups = append(backups, e.Name())
		}
	}
	for _, old := range backups[:max(0, len(backups)-s.keep)] {
		if err := os.Remove(filepath.Join(s.dir, old)); err != nil {
			return fmt.Errorf("delete an old backup: %w", err)
		}
	}
	return nil
}

// isPeriodicBackupFile reports whether name has the format of a periodic backup.
func isPeriodicBackupFile(name string) bool {
	_, err := time.Parse(seriesPrefix+seriesTime+seriesSuffix, name)
	return err == nil
}
