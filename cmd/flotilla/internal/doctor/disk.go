package doctor

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/quantity"
)

const (
	// The measurement ends after syncCount syncs or after syncTime.
	syncCount = 200
	syncTime  = time.Second

	// slowSync is the 99th percentile that etcd recommends staying below.
	slowSync = 10 * time.Millisecond
)

// disk is what was observed at a data directory.
type disk struct {
	dir       string // the data directory, or its nearest parent that exists
	inMemory  bool
	usage     vfs.DiskUsage
	usageErr  error
	createErr error
	syncs     []time.Duration // not empty, unless there is a createErr or a syncErr
	syncErr   error
}

func observeDisk(ctx context.Context, dataDir string) disk {
	d := disk{dir: nearestExisting(dataDir)}
	d.inMemory = isInMemory(d.dir)
	d.usage, d.usageErr = vfs.Default.GetDiskUsage(d.dir)
	file, err := os.CreateTemp(d.dir, ".flotilla-doctor-")
	if err != nil {
		d.createErr = err
		return d
	}
	// A server rejects a new directory with a foreign file, so even a kill must not leave one.
	// Windows removes only files that are closed.
	if os.Remove(file.Name()) != nil {
		defer func() { _ = os.Remove(file.Name()) }()
	}
	defer func() { _ = file.Close() }() // its contents do not matter
	d.syncs, d.syncErr = timeSyncs(ctx, file)
	return d
}

func nearestExisting(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	for {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return path
		}
		path = filepath.Dir(path)
	}
}

// timeSyncs appends blocks and syncs each, as a log does.
func timeSyncs(ctx context.Context, file *os.File) (syncs []time.Duration, err error) {
	block := make([]byte, 4<<10)
	_, _ = rand.Read(block) // never fails; a file system might not store zeros
	for end := time.Now().Add(syncTime); ; {
		began := time.Now()
		if _, err := file.Write(block); err != nil {
			return nil, err
		}
		if err := file.Sync(); err != nil {
			return nil, err
		}
		syncs = append(syncs, time.Since(began))
		if len(syncs) == syncCount || time.Now().After(end) || ctx.Err() != nil {
			return syncs, nil
		}
	}
}

func judgeDisk(n diskNeeds, d disk) []check { return []check{judgeSync(n, d), judgeSpace(n, d)} }

func judgeSync(n diskNeeds, d disk) check {
	c := check{Name: "sync", Subject: d.dir}
	switch {
	case d.createErr != nil:
		return c.is(failed, "unwritable", "no file can be created: %v", rootCause(d.createErr)).
			try("make %s a directory that the server's user can write to and run this command as that user, or change %s", n.dir.value, n.dir.key)
	case d.syncErr != nil:
		return c.is(failed, "error", "a write has failed: %v", rootCause(d.syncErr)).try("check the disk, or set %s to a directory on another one", n.dir.key)
	case d.inMemory:
		return c.is(warning, "in_memory", "the file system is in memory, so a reboot loses all data").try("set %s to a directory on a disk", n.dir.key)
	}
	sorted := slices.Sorted(slices.Values(d.syncs))
	median, p99 := sorted[len(sorted)/2], sorted[(len(sorted)*99+99)/100-1]
	c = c.ok("median %.2f ms, 99th percentile %.2f ms", median.Seconds()*1000, p99.Seconds()*1000)
	if p99 > slowSync {
		return c.is(warning, "slow", "%s, which is above %d ms; every write waits for a sync", c.Message, slowSync.Milliseconds()).
			try("set %s to a directory on an SSD that no other program keeps busy", n.dir.key)
	}
	return c
}

func judgeSpace(n diskNeeds, d disk) check {
	free, total := quantity.Size(d.usage.AvailBytes), quantity.Size(d.usage.TotalBytes)
	c := check{Name: "space", Subject: d.dir}.ok("%s of %s are free", free.Rounded(), total.Rounded())
	switch {
	case d.usageErr != nil:
		return c.is(skipped, "unknown", "the free space is not known: %v", rootCause(d.usageErr))
	case free < n.least:
		c = c.is(failed, "full", "%s, and the server needs %s before it holds any data", c.Message, n.least.Rounded())
	case free < n.wanted:
		c = c.is(warning, "low", "%s, and the server's own files can take %s", c.Message, n.wanted.Rounded())
	case free < total/5:
		c = c.is(warning, "low", "%s, which is less than a fifth", c.Message)
	default:
		return c
	}
	return c.try("free some space, or set %s to a directory on a larger disk", n.dir.key)
}

// rootCause drops the operations and names around an error of the system.
func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}
