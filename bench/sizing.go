package main

import (
	"bufio"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hydrastore/hydrastore/client"
)

// restartTimeout bounds the restart of a node with millions of sessions.
const restartTimeout = 10 * time.Minute

// sizingRow is what a cluster of one node needs for the sessions of one framework. Sizes are in bytes.
type sizingRow struct {
	Framework string  `json:"framework"`
	Sessions  int     `json:"sessions"`
	Accounted int64   `json:"accounted_bytes"` // against the memory budget
	Resident  int64   `json:"resident_bytes"`  // anonymous RSS
	Snapshot  int64   `json:"snapshot_bytes"`  // of the current state
	Disk      int64   `json:"disk_bytes"`      // of the data directory
	Restart   float64 `json:"restart_s"`       // from SIGKILL until the node serves all sessions again
}

// measureSizing measures one framework after the other, each on a new node.
func (o options) measureSizing(ctx context.Context, l *testbed, r *report, progress io.Writer) error {
	l.nodes = 1
	for _, f := range o.views.frameworks {
		fmt.Fprintf(progress, "%s: creating %d sessions\n", f.name, o.views.sessions)
		row := sizingRow{Framework: f.name, Sessions: o.views.sessions}
		if err := row.measure(ctx, l, f); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		fmt.Fprintf(progress, "%+v\n", row)
		r.Sizing = append(r.Sizing, row)
	}
	return nil
}

func (r *sizingRow) measure(ctx context.Context, l *testbed, f framework) error {
	p, err := l.start(ctx, "hydrastore")
	if err != nil {
		return err
	}
	defer os.RemoveAll(filepath.Join(l.dir, p.name))
	defer p.stop()
	if f.native && !f.forSite {
		err = p.grow(ctx, r.Sessions)
	} else {
		err = (&site{viewOptions: viewOptions{sessions: r.Sessions}, framework: f, target: p}).fill(ctx)
	}
	if err != nil {
		return err
	}
	if err := sleep(ctx, settleTime); err != nil {
		return err
	}
	if r.Resident, err = p.resident(); err != nil {
		return err
	}
	if err := r.measureData(ctx, p.servers[0].command.Dir); err != nil {
		return err
	}
	return r.measureRestart(ctx, p)
}

// measureData reads the sizes of the node with the data directory dir.
func (r *sizingRow) measureData(ctx context.Context, dir string) error {
	operator, err := client.New(client.Config{Socket: filepath.Join(dir, "operator.sock")})
	if err != nil {
		return err
	}
	status, err := operator.ClusterStatus(ctx)
	if err != nil {
		return err
	}
	r.Accounted = status.MemoryBytes
	backup, err := operator.Backup(ctx)
	if err != nil {
		return err
	}
	defer backup.Close()
	if r.Snapshot, err = snapshotBytes(backup); err != nil {
		return fmt.Errorf("read a backup: %w", err)
	}
	return filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			r.Disk += info.Size()
		}
		return err
	})
}

// snapshotBytes returns the size of the snapshot in an unencrypted backup, whose format package backup describes.
func snapshotBytes(backup io.Reader) (int64, error) {
	file := bufio.NewReader(backup)
	if _, err := file.ReadString('\n'); err != nil {
		return 0, err
	}
	snapshot, err := gzip.NewReader(file)
	if err != nil {
		return 0, err
	}
	snapshot.Multistream(false) // a checksum follows
	return io.Copy(io.Discard, snapshot)
}

func (r *sizingRow) measureRestart(ctx context.Context, p *target) error {
	begin := time.Now()
	if err := p.restartServer(ctx, 0); err != nil {
		return err
	}
	err := awaitFor(ctx, restartTimeout, p.servers, func(ctx context.Context) error {
		return p.requireSessions(ctx, r.Sessions)
	})
	if err == nil {
		err = p.ready(ctx)
	}
	r.Restart = time.Since(begin).Seconds()
	return err
}

func printSizing(w io.Writer, all []sizingRow) {
	fmt.Fprintln(w, "| framework | sessions | accounted MiB | RSS MiB | snapshot MiB | disk MiB | restart s |")
	fmt.Fprintln(w, "| --- | ---: | ---: | ---: | ---: | ---: | ---: |")
	for _, r := range all {
		fmt.Fprintf(w, "| %s | %d | %d | %d | %d | %d | %.1f |\n",
			r.Framework, r.Sessions, r.Accounted>>20, r.Resident>>20, r.Snapshot>>20, r.Disk>>20, r.Restart)
	}
}
