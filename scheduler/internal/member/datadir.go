package member

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/feature"
)

// The files of a data directory; see scheduler/storage/FORMAT.md.
const (
	identFile = "SCHEDULER"
	etcdDir   = "etcd"

	identText = "flotilla scheduler, format "
)

// The formats of a data directory. They differ only in the number, which follows from the feature
// level, and keeps out the releases that would register stores that cannot hold the cluster's data.
const (
	firstFormat   = 1
	formatVersion = feature.NewestFormat
)

// Dir is the data directory of a member.
type Dir struct {
	*datadir.Dir

	marking sync.Mutex // held while format changes
	format  int        // 0 for a new directory
}

func dirAt(path string) *Dir { return &Dir{Dir: datadir.At(datadir.Scheduler, path)} }

func (d *Dir) etcd() string    { return d.Join(etcdDir) }
func (d *Dir) etcdLog() string { return filepath.Join(d.etcd(), "member", "wal") }

func (d *Dir) hasData() bool { return wal.Exist(d.etcdLog()) }

// OpenDir locks a directory. A new one is created and marked; a rejected one stays as it was.
func OpenDir(path string) (*Dir, error) {
	d := dirAt(path)
	if err := d.examine(); err != nil {
		return nil, err
	}
	if err := d.Lock(); err != nil {
		return nil, err
	}
	if err := d.RaiseFormat(firstFormat); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// CheckDir returns the error with which OpenDir would reject a directory. It changes nothing.
func CheckDir(path string) error { return dirAt(path).examine() }

// examine reads the format, and rejects a directory that this member cannot use.
func (d *Dir) examine() error {
	ident, exists, err := d.Read(identFile)
	if err != nil {
		return err
	}
	if !exists {
		names, err := d.Names()
		if len(names) > 0 {
			return d.Foreignf("it holds %s", names[0])
		}
		return err
	}
	text, ok := strings.CutPrefix(strings.TrimSpace(string(ident)), identText)
	switch d.format, err = strconv.Atoi(text); {
	case !ok || err != nil || d.format < 1:
		return d.Foreignf("the file %s is damaged", identFile)
	case d.format > formatVersion:
		return &datadir.Newer{Dir: d.Path(), Format: d.format, Known: formatVersion}
	}
	return d.examineJoined()
}

// examineJoined rejects a member that has joined its cluster and lost its etcd log. It would
// start another cluster, with the same addresses and none of the ids, timestamps and regions.
func (d *Dir) examineJoined() error {
	joined, err := d.Has(joinedFile)
	if joined && !d.hasData() {
		return d.Damagedf("this member has been in its cluster, but its log %s is gone; "+
			"bring the directory %s back from a copy of this member's disk", d.etcdLog(), etcdDir)
	}
	return err
}

// Format returns the format of the directory.
func (d *Dir) Format() int {
	d.marking.Lock()
	defer d.marking.Unlock()
	return d.format
}

// RaiseFormat records a format durably, unless the directory has that or a newer one.
func (d *Dir) RaiseFormat(to int) error {
	d.marking.Lock()
	defer d.marking.Unlock()
	if d.format >= to {
		return nil
	}
	if err := d.WriteIdentity(fmt.Appendf(nil, "%s%d\n", identText, to)); err != nil {
		return err
	}
	d.format = to
	return nil
}
