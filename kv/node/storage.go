package node

import (
	"os"
	"syscall"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/raftstore/logstore"
)

// openStorage opens the Raft log and the engine.
func (n *Node) openStorage() (err error) {
	n.raftLog, err = logstore.Open(n.host.files(), n.dir.log(), logstore.Options{
		SegmentBytes: int64(n.config.RaftLog.TargetFileSize),
		CacheBytes:   int64(n.config.RaftLog.CacheSize),
		Logger:       n.log,
		Metrics:      n.registry,
	})
	if errors.As(err, new(*logstore.Corrupt)) {
		return n.dir.damaged(logDir, err)
	}
	if err != nil {
		return err
	}
	if err := n.dir.checkLog(len(n.raftLog.Regions())); err != nil {
		return err
	}
	n.engine, err = n.openEngine()
	if isDamage(err) {
		return n.dir.damaged(engineDir, err)
	}
	if err != nil {
		return err
	}
	return errors.Wrap(n.registry.Register(engineCollector{Engine: n.engine}), "metrics of the engine")
}

// isDamage reports whether an engine failed to open because of its files. Engines have no error
// type for most such cases, such as a lost table or an unreadable manifest. An error of the
// operating system is no damage, except for a missing file: the directory is known to exist.
func isDamage(err error) bool {
	switch {
	case err == nil, errors.As(err, new(*engine.Locked)), errors.As(err, new(*engine.Foreign)):
		return false
	case errors.Is(err, badgerdb.ErrIncompatible):
		return false
	case errors.Is(err, os.ErrNotExist):
		return true
	}
	return !errors.As(err, new(syscall.Errno))
}
