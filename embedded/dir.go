package embedded

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/docker/go-units"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// BadDir is returned when the cluster cannot start in its directory.
type BadDir struct {
	Dir     string // the cluster's directory, or one of its subdirectories
	Problem string
}

func (e *BadDir) Error() string { return e.Dir + " " + e.Problem }

// Code returns "wrong_data_dir".
func (e *BadDir) Code() string { return errcode.WrongDataDir }

func missingDir(dir, evidence string) error {
	return &BadDir{dir, "is missing, but " + evidence + ": restore it, or start a new cluster in another directory"}
}

func schedulerName(i int) string {
	if i == 0 {
		return "scheduler"
	}
	return fmt.Sprintf("scheduler-%d", i+1)
}

func schedulerDir(dir string, i int) string { return filepath.Join(dir, schedulerName(i)) }

func storeDir(dir string, i int) string { return filepath.Join(dir, fmt.Sprintf("store-%d", i+1)) }

// storesIn and schedulersIn return the highest number of a store or scheduler in dir, or 0.
func storesIn(dir string) int     { return highest(dir, storeDir, MaxStores) }
func schedulersIn(dir string) int { return highest(dir, schedulerDir, server.MaxMembers) }

func highest(dir string, sub func(dir string, i int) string, limit int) int {
	for n := limit; n > 0 && dir != ""; n-- {
		if _, err := os.Stat(sub(dir, n-1)); err == nil {
			return n
		}
	}
	return 0
}

// checkDir rejects a start with only a part of an existing cluster.
func (o Options) checkDir() error {
	if _, err := os.Stat(storeDir(o.Dir, o.Stores)); err == nil {
		return &BadDir{o.Dir, fmt.Sprintf("holds a cluster of more than %d stores: start at least as many as it holds", o.Stores)}
	}
	if n := schedulersIn(o.Dir); n > o.Schedulers {
		return &BadDir{o.Dir, fmt.Sprintf("holds a cluster of %d schedulers: start at least as many", n)}
	}
	if _, err := os.Stat(schedulerDir(o.Dir, 0)); os.IsNotExist(err) && storesIn(o.Dir) > 0 {
		return missingDir(schedulerDir(o.Dir, 0), "the stores beside it belong to its cluster")
	}
	return o.checkOffset()
}

// checkSpace rejects a new cluster that could not accept its first write. An existing cluster
// starts on a full disk, because it can still serve reads and deletes.
func (o Options) checkSpace(usage func(dir string) (vfs.DiskUsage, error)) error {
	reserve := uint64(o.store(0).Config.Storage.ReserveSpace)
	disk, err := usage(o.Dir)
	if err != nil || disk.AvailBytes >= reserve || storesIn(o.Dir) > 0 {
		return nil // unknown free space is no reason to fail
	}
	return &BadDir{o.Dir, fmt.Sprintf("is on a disk that has %s free, and a store needs %s to accept writes: free some space, or choose another directory",
		units.BytesSize(float64(disk.AvailBytes)), units.BytesSize(float64(reserve)))}
}
