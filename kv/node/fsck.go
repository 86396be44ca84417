package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/raftstore/fsck"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/snap"
)

// FsckOptions configure the check of a stopped store's directory.
type FsckOptions struct {
	Dir     string
	Scratch string // an empty directory, for a copy of the engine's small files

	Region uint64 // the region whose last log entries are shown; 0: none
	Tail   int    // the number of those entries

	// EngineRefusal, if not empty, skips the engine and gives the reason.
	EngineRefusal string
}

// LockStopped keeps a store from starting in the directory until release is called. It returns
// a *datadir.Locked if a store runs there, and writes nothing. Without a lock file, held is false.
func LockStopped(dir string) (release func(), held bool, err error) {
	d := dataDirAt(dir)
	if info, err := os.Stat(dir); err != nil {
		return nil, false, errors.Wrap(err, "data directory")
	} else if !info.IsDir() {
		return nil, false, d.Foreignf("it is a file")
	}
	held, err = d.LockReadOnly()
	return d.Close, held, err
}

// Fsck checks the directory of a stopped store and changes nothing there. Some damage makes the
// engine end the process: run Fsck in a child process, and again with EngineRefusal if it died.
// REQUIRES: the directory is not in use (LockStopped).
func Fsck(o FsckOptions) (*fsck.Report, error) {
	r := &fsck.Report{Dir: o.Dir, Healthy: true, Findings: []fsck.Finding{}}
	if err := readIdentity(o.Dir, r); err != nil {
		return nil, err
	}
	in := fsck.Input{Store: r.Store, Detail: o.Region, Tail: o.Tail}
	var err error
	if in.Log, err = logstore.Inspect(vfs.Default, filepath.Join(o.Dir, logDir), logstore.Options{}); err != nil {
		r.Damaged(fsck.Finding{Where: logDir, What: err.Error(), Do: "check the disk and the kernel log for errors"})
	} else {
		defer in.Log.Log.Close()
	}
	if in.Received, err = snap.ReceivedFiles(vfs.Default, filepath.Join(o.Dir, snapDir)); err != nil {
		r.Damaged(fsck.Finding{Where: snapDir, What: err.Error(), Do: "check the disk and the kernel log for errors"})
	}
	if o.EngineRefusal == "" {
		if in.Engine, err = openCopy(filepath.Join(o.Dir, engineDir), o.Scratch, r.Engine); err != nil {
			o.EngineRefusal = err.Error()
		} else {
			defer in.Engine.Close()
		}
	}
	if o.EngineRefusal != "" {
		r.Damaged(fsck.Finding{Where: "engine", What: "it cannot be opened, so nothing in it was checked: " + o.EngineRefusal,
			Do: "keep the directory as it is; if the other replicas are healthy, start a new store in an empty directory and remove this one from the cluster"})
	}
	fsck.Check(in, r)
	if o.Scratch != "" {
		for i := range r.Findings { // the copy is gone when the user reads them
			r.Findings[i].What = strings.ReplaceAll(r.Findings[i].What, o.Scratch, filepath.Join(o.Dir, engineDir))
		}
	}
	if in.Log != nil && in.Log.Refusal == nil && len(r.Regions) == 0 {
		checkEmptied(o.Dir, r)
	}
	return r, nil
}

// readIdentity copies the directory's identity into r. A foreign or newer directory is an error.
func readIdentity(dir string, r *fsck.Report) error {
	text, err := os.ReadFile(filepath.Join(dir, identFile))
	var damaged *datadir.Damaged
	if os.IsNotExist(err) {
		d := dataDirAt(dir)
		if err = d.examineNew(); err == nil {
			return d.Foreignf("it holds nothing")
		}
		if !errors.As(err, &damaged) {
			return err
		}
		err = errors.New(damaged.What)
	}
	var found ident
	if err == nil {
		found, err = decodeIdent(text)
	}
	var newer newerFormat
	switch {
	case errors.As(err, &newer):
		return &datadir.Newer{Dir: dir, Format: int(newer), Known: feature.NewestFormat}
	case err != nil:
		r.Engine = guessEngine(filepath.Join(dir, engineDir))
		r.Damaged(fsck.Finding{Where: identFile, What: err.Error(),
			Do: "no store will start here; bring the file back from a copy of the directory"})
		return nil
	}
	r.ClusterText = found.cluster
	r.Cluster, r.Store, r.Engine, r.Format, r.Kind = found.cluster, found.store, found.engine, found.format(), string(found.kind)
	return nil
}

// guessEngine recognises the engine by its files, when the identity is unreadable.
func guessEngine(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "KEYREGISTRY")); err == nil {
		return Badger
	}
	return Pebble
}

// checkEmptied reports damage if a store whose log is empty is marked as having regions.
func checkEmptied(dir string, r *fsck.Report) {
	if _, err := os.Stat(filepath.Join(dir, regionsFile)); err == nil {
		r.Damaged(fsck.Finding{Where: logDir, What: fmt.Sprintf("store %d has had regions, but its Raft log holds none", r.Store),
			Do: "bring the log back, or remove the store from the cluster and start a new one"})
	}
}

// openCopy opens an engine for reading without changing its directory: it links the tables into
// scratch, and copies the files that the engine may write.
func openCopy(dir, scratch, kind string) (engine.Engine, error) {
	from, err := filepath.Abs(dir)
	if err != nil {
		return nil, errors.Wrap(err, "engine")
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return nil, errors.Wrap(err, "engine")
	}
	for _, entry := range entries {
		path, copied := filepath.Join(from, entry.Name()), filepath.Join(scratch, entry.Name())
		switch ext := filepath.Ext(path); {
		case entry.IsDir(), strings.HasSuffix(path, "LOCK"), ext == ".mem": // not needed to open the engine
		case ext == ".sst" || ext == ".blob":
			err = os.Symlink(path, copied)
		default:
			err = copyFile(path, copied)
		}
		if err != nil {
			return nil, errors.Wrap(err, "copy of the engine's files")
		}
	}
	switch kind {
	case Badger:
		if err := badgerdb.Settle(scratch); err != nil {
			return nil, err
		}
		return badgerdb.Open(scratch, badgerdb.Options{ReadOnly: true})
	case Pebble:
		return pebbledb.Open(scratch, pebbledb.Options{ReadOnly: true, OpenFiles: pebbleFiles()})
	}
	return nil, errors.Errorf("engine %q is not known", kind)
}

func copyFile(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o600)
}
