//go:build powerloss

package e2e_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

var powerCuts = flag.Int("power-cuts", 6, "number of power cuts for each log store in TestPowerLoss_AllNodes")

// From linux/ext4.h: EXT4_IOC_SHUTDOWN, and its flag EXT4_GOING_FLAGS_NOLOGFLUSH.
const (
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// loopDisk is an ext4 file system in a file. Mounting it requires root.
type loopDisk struct {
	t          *testing.T
	image, dir string
}

// newLoopDisk creates a disk and mounts it at dir until the test ends.
func newLoopDisk(t *testing.T, dir string) *loopDisk {
	t.Helper()
	d := &loopDisk{t: t, image: dir + ".img", dir: dir}
	d.run("mkdir", dir)
	d.run("mkfs.ext4", "-q", d.image, "2G")
	d.mount()
	t.Cleanup(func() { d.run("umount", dir) })
	return d
}

func (d *loopDisk) run(program string, args ...string) {
	d.t.Helper()
	if output, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s %s: %v: %s", program, strings.Join(args, " "), err, output)
	}
}

func (d *loopDisk) mount() { d.run("mount", "-o", "loop", d.image, d.dir) }

// cutPower stops the file system without writing its dirty pages or its journal.
func (d *loopDisk) cutPower() {
	d.t.Helper()
	root, err := os.Open(d.dir)
	if err != nil {
		d.t.Fatal(err)
	}
	defer root.Close()
	flags := uint32(ext4NoLogFlush)
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, root.Fd(), ext4Shutdown, uintptr(unsafe.Pointer(&flags)))
	if errno != 0 {
		d.t.Fatalf("shut down %s: %v", d.dir, errno)
	}
}

// restorePower mounts the disk again, which replays its journal. No process may have a file open.
func (d *loopDisk) restorePower() {
	d.run("umount", d.dir)
	d.mount()
}

// Contents of the control file. They have the same length, so the second overwrites the first in place.
const (
	flushedControl   = "flushed  "
	unflushedControl = "unflushed"
)

// writeControl overwrites the control file, which shows whether a cut discards unflushed writes.
func (d *loopDisk) writeControl(content string, flags int) {
	d.t.Helper()
	f, err := os.OpenFile(filepath.Join(d.dir, "control"), os.O_WRONLY|os.O_CREATE|flags, 0o600)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(content); err != nil {
		d.t.Fatal(err)
	}
}

func (d *loopDisk) checkControl() {
	d.t.Helper()
	if got, err := os.ReadFile(filepath.Join(d.dir, "control")); err != nil || string(got) != flushedControl {
		d.t.Fatalf("the control file has %q, %v; want %q: the cut is not a power loss", got, err, flushedControl)
	}
}

// snapshots returns the names of the node's complete snapshots, and whether it is writing one.
func (d *loopDisk) snapshots() (complete []string, writing bool) {
	d.t.Helper()
	entries, err := os.ReadDir(filepath.Join(d.dir, "snapshots"))
	if err != nil {
		d.t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".tmp") {
			writing = true
		} else {
			complete = append(complete, e.Name())
		}
	}
	return complete, writing
}

// pollDisk waits for a condition that may hold for only a few milliseconds.
func pollDisk(t *testing.T, what string, reached func() bool) {
	t.Helper()
	for end := time.Now().Add(5 * waitTimeout); !reached(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// Three nodes lose power together under load: during ordinary writes, while one writes a snapshot, and just after one
// has finished a snapshot, when it compacts its log. Every acknowledged login and logout must survive each cut.
// scripts/test-power-loss runs this test.
func TestPowerLoss_AllNodes(t *testing.T) {
	for _, store := range []string{"boltdb", "wal"} {
		t.Run(store, func(t *testing.T) { testPowerLoss(t, store) })
	}
}

func testPowerLoss(t *testing.T, store string) {
	c := &cluster{t: t, dir: shortDir(t), changes: func(_ int, settings fields) {
		settings["node"].(fields)["log_store"] = store
		settings["limits"].(fields)["attribute_value"] = "64KiB"
		settings["limits"].(fields)["total_attributes"] = "128KiB"
	}}
	var disks []*loopDisk
	for i := range 3 {
		disks = append(disks, newLoopDisk(t, filepath.Join(c.dir, "n"+strconv.Itoa(i+1))))
	}
	c.bootstrap(3)
	admin, down := c.admin(), newOutages(3)
	// The default quota would evict sessions of startLargeLogins, which would look like a loss.
	quota := fields{"max_user_bytes": 64 << 20}
	c.must(0, http.StatusOK, request{method: http.MethodPatch, path: "/v1/limits", key: admin, body: quota})
	l := startLoad(t, loadOptions{
		service: c.service(admin), targets: c.apis(), clients: 12, pause: 20 * time.Millisecond, down: down,
	})
	stopLargeLogins := l.startLargeLogins()
	defer stopLargeLogins()
	for cut := range *powerCuts {
		for _, d := range disks {
			d.writeControl(flushedControl, os.O_SYNC)
		}
		moment := awaitMomentOfCut(l, disks[mathrand.IntN(len(disks))], cut)
		for i, s := range c.nodes {
			down.begin(i)
			disks[i].writeControl(unflushedControl, 0)
			s.sendKill()
		}
		for _, d := range disks {
			d.cutPower()
		}
		for i, s := range c.nodes {
			s.awaitExit()
			disks[i].restorePower()
			disks[i].checkControl()
			s.start()
		}
		c.awaitReady()
		l.verifyEntries(c)
		t.Logf("cut %d, %s: %d sessions verified on each node", cut+1, moment, l.pool.size())
		for i := range c.nodes {
			down.end(i)
		}
	}
	l.await(100)
	stopLargeLogins()
	l.report()
	l.verify(c, admin)
}

// awaitMomentOfCut waits for the moment of the given cut on d's node, and describes it.
func awaitMomentOfCut(l *load, d *loopDisk, cut int) string {
	l.await(100 + mathrand.Int64N(200))
	switch cut % 3 {
	case 0:
		return "during writes"
	case 1:
		pollDisk(l.t, "a snapshot to begin", func() bool {
			_, writing := d.snapshots()
			return writing
		})
		return "during a snapshot"
	}
	before, _ := d.snapshots()
	pollDisk(l.t, "a snapshot to finish", func() bool {
		now, _ := d.snapshots()
		return slices.ContainsFunc(now, func(name string) bool { return !slices.Contains(before, name) })
	})
	delay := mathrand.N(30 * time.Millisecond)
	time.Sleep(delay) // varies the step of the compaction that the cut interrupts
	return fmt.Sprintf("%v after a snapshot", delay.Round(time.Millisecond))
}

// startLargeLogins adds a client whose sessions have 120 KiB of attributes, so that the log soon needs a snapshot. It
// logs out all but the newest 100.
func (l *load) startLargeLogins() (stop func()) {
	random := make([]byte, 45<<10)
	rand.Read(random)
	value := base64.StdEncoding.EncodeToString(random)
	c := &loadClient{load: l, user: "large", conn: newHTTPConn(l.targets[0])}
	ctx, cancel := context.WithCancel(l.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		defer c.conn.close()
		for ctx.Err() == nil && c.awaitTarget(ctx) == nil {
			c.create(fields{"attributes": fields{"a": value, "b": value}})
			if len(c.own) > 100 {
				c.logOut(c.own[0])
				c.own = c.own[1:]
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
