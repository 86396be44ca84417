package node

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
	"github.com/flotillakv/flotilla/kv/internal/uptime"
)

// The names in a data directory.
const (
	identFile     = "STORE"
	regionsFile   = "REGIONS"
	timestampFile = "TIMESTAMP"
	positionFile  = "POSITION"
	settingsFile  = "SETTINGS"
	catalogFile   = "CATALOG"
	claimsFile    = "CLAIMS"
	logDir        = "log"
	engineDir     = "data"
	snapDir       = "snap"
)

// OtherCluster means that the directory belongs to another cluster than the scheduler's.
type OtherCluster struct {
	Dir             string
	Ours, Scheduler uint64
}

func (e *OtherCluster) Error() string {
	return fmt.Sprintf("data directory %s: belongs to cluster %d, the scheduler is of cluster %d", e.Dir, e.Ours, e.Scheduler)
}

// Code returns "cluster_mismatch".
func (e *OtherCluster) Code() string { return errcode.ClusterMismatch }

// Advice returns what the operator can try.
func (e *OtherCluster) Advice() string {
	return "check --scheduler, or choose another --data-dir"
}

// OtherEngine means that the directory was made with another engine.
type OtherEngine struct{ Dir, Made, Asked string }

func (e *OtherEngine) Error() string {
	return fmt.Sprintf("data directory %s: made with engine %s, not %s", e.Dir, e.Made, e.Asked)
}

// Code returns "wrong_data_dir".
func (e *OtherEngine) Code() string { return errcode.WrongDataDir }

// Advice returns what the operator can try.
func (e *OtherEngine) Advice() string { return "--engine " + e.Made }

// dataDir is the data directory of a store.
type dataDir struct {
	*datadir.Dir
	ident *ident // nil until the store has an id; it stays as it was at the start

	amending sync.Mutex // held while identFile changes
	amended  *ident     // the content of identFile, if it has changed since the start

	noting     sync.Mutex // held while hasRegions changes
	hasRegions bool       // regionsFile exists: the log holds a region, or has lost it
}

func dataDirAt(path string) *dataDir { return &dataDir{Dir: datadir.At(datadir.Store, path)} }

func (d *dataDir) log() string       { return d.Join(logDir) }
func (d *dataDir) engine() string    { return d.Join(engineDir) }
func (d *dataDir) snapshots() string { return d.Join(snapDir) }

// damaged returns a *datadir.Damaged that names the store and a subdirectory.
func (d *dataDir) damaged(subdir string, err error) error {
	return d.Damagedf("store %d: %s: %v", d.ident.store, subdir, err)
}

// EngineOf returns the engine that a store's directory was made with, empty if it is no
// store's yet.
func EngineOf(dir string) string {
	text, err := os.ReadFile(filepath.Join(dir, identFile))
	if err != nil {
		return ""
	}
	found, err := decodeIdent(text)
	if err != nil {
		return "" // openDataDir reports the error
	}
	return found.engine
}

// openDataDir locks the directory for a store with the given engine; empty accepts any engine.
// It examines the directory first, so a rejected one stays as it was.
func openDataDir(path, engine string) (*dataDir, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, errors.Wrapf(err, "data directory %s", path)
	}
	d := dataDirAt(path)
	if err := d.examine(engine); err != nil {
		return nil, err
	}
	if err := d.Lock(); err != nil {
		return nil, err
	}
	// The previous holder of the lock may have written the identity meanwhile.
	if err := d.examine(engine); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// examine reads the identity, and rejects a directory that this store cannot use.
func (d *dataDir) examine(engine string) error {
	text, exists, err := d.Read(identFile)
	if err != nil {
		return err
	}
	if !exists {
		return d.examineNew()
	}
	found, err := decodeIdent(text)
	var newer newerFormat
	switch {
	case errors.As(err, &newer):
		return &datadir.Newer{Dir: d.Path(), Format: int(newer), Known: feature.NewestFormat}
	case err != nil:
		return d.Damagedf("%s: %v", identFile, err)
	case engine != "" && found.engine != engine:
		return &OtherEngine{Dir: d.Path(), Made: found.engine, Asked: engine}
	}
	for _, dir := range []string{logDir, engineDir} {
		if _, err := os.Stat(d.Join(dir)); err != nil {
			return d.Damagedf("the directory %s of store %d is missing", dir, found.store)
		}
	}
	if d.hasRegions, err = d.Has(regionsFile); err != nil {
		return err
	}
	d.ident = &found
	return nil
}

// examineNew accepts a directory that is missing, empty, or left by an interrupted first start.
func (d *dataDir) examineNew() error {
	names, err := d.Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		switch name {
		case logDir, engineDir, snapDir:
			inside, err := os.ReadDir(d.Join(name))
			if err != nil {
				return errors.Wrap(err, "data directory")
			}
			if len(inside) > 0 {
				return d.Damagedf("the file %s is missing, but %s holds data", identFile, name)
			}
		case regionsFile, addressesFile, timestampFile, positionFile, settingsFile, catalogFile, lostFile, uptime.File:
			return d.Damagedf("the file %s is missing, but %s is there", identFile, name)
		default:
			return d.Foreignf("it holds %s", name)
		}
	}
	return nil
}

// overwrite writes a file of fixed length in place. The text survives the process, but perhaps not
// a power cut.
func (d *dataDir) overwrite(name string, text []byte) error {
	f, err := os.OpenFile(d.Join(name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return cmp.Or(err, f.Close())
}

// claim creates the subdirectories and then persists the identity.
func (d *dataDir) claim(i ident) error {
	for _, dir := range []string{d.log(), d.engine()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return errors.Wrap(err, "data directory: make")
		}
	}
	if err := d.WriteIdentity(i.encode()); err != nil {
		return err
	}
	d.ident = &i
	return nil
}

// amend persists a change of what the directory may hold from now on.
func (d *dataDir) amend(change func(*ident)) error {
	d.amending.Lock()
	defer d.amending.Unlock()
	was := *cmp.Or(d.amended, d.ident)
	next := was
	if change(&next); next == was {
		return nil
	}
	if err := d.Write(identFile, next.encode()); err != nil {
		return err
	}
	d.amended = &next
	return nil
}

// checkLog compares the number of regions in the log with regionsFile. An emptied log looks like
// that of a new store, but has lost votes and acknowledgements that other stores rely on.
func (d *dataDir) checkLog(regions int) error {
	switch {
	case regions > 0:
		return d.noteRegions(nil)
	case d.hasRegions:
		return d.Damagedf("store %d has had regions, but its Raft log %s holds none; "+
			"bring the log back, or remove the store from the cluster and start a new one", d.ident.store, d.log())
	}
	return nil
}

// noteRegions persists that the log holds a region. A caller with possibly stale information
// passes still, which reports whether a region is left: a wrong mark would fail the next start.
func (d *dataDir) noteRegions(still func() bool) error {
	d.noting.Lock()
	defer d.noting.Unlock()
	if d.hasRegions || still != nil && !still() {
		return nil
	}
	if err := d.Write(regionsFile, []byte("the Raft log of this store holds regions\n")); err != nil {
		return err
	}
	d.hasRegions = true
	return nil
}

// isEmpty reports whether the log is not known to hold a region.
func (d *dataDir) isEmpty() bool {
	d.noting.Lock()
	defer d.noting.Unlock()
	return !d.hasRegions
}

// forgetRegions removes the mark, before the last region leaves the store.
func (d *dataDir) forgetRegions() error {
	d.noting.Lock()
	defer d.noting.Unlock()
	if !d.hasRegions {
		return nil
	}
	if err := d.Remove(regionsFile); err != nil {
		return err
	}
	d.hasRegions = false
	return nil
}

const timestampText = "flotilla timestamp, format 1\nbound %d\n"

// noteTimestamp persists that timestamps up to bound may be in use. The bound never decreases.
func (d *dataDir) noteTimestamp(bound uint64) error {
	if noted, err := d.timestamp(); err == nil && noted >= bound {
		return nil
	}
	return d.Write(timestampFile, textsum.Append(fmt.Appendf(nil, timestampText, bound)))
}

// timestamp returns the bound that was noted, 0 if there is none.
func (d *dataDir) timestamp() (bound uint64, err error) {
	text, found, err := d.Read(timestampFile)
	if !found {
		return 0, err
	}
	body, intact := textsum.Cut(text)
	if _, err := fmt.Sscanf(string(body), timestampText, &bound); err != nil || !intact {
		return 0, errors.Errorf("data directory %s: %s is damaged", d.Path(), timestampFile)
	}
	return bound, nil
}
