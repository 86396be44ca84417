package badgerdb

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/flotillakv/flotilla/engine"
)

// VerifyTables reads every block of every table and checks it against its checksum.
// It stops at the first damage.
func (e *Engine) VerifyTables() (err error) {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if err := e.refusal(); err != nil {
		return err
	}
	defer func() { // Badger looks into the block that it could not make
		if r := recover(); r != nil {
			err = &engine.Corrupt{Where: "the tables", What: fmt.Sprint("a block cannot be read: ", r)}
		}
	}()
	if err := e.db.VerifyChecksum(); err != nil {
		return &engine.Corrupt{Where: "the tables", What: err.Error()}
	}
	return nil
}

// verify is verifyRange for the reads of a view. The blocks show only the damage that is still there,
// but a read may have met damage that has disappeared since: the disk has returned the right bytes
// again, or the rows have been deleted.
func (s *snapshot) verify(from, to []byte) error {
	if err := s.engine.verifyRange(from, to); err != nil {
		return err
	}
	if s.lastChange.followedIn(from, to) {
		return corrupt(from, "a table was damaged during the read")
	}
	return nil
}

// verifyRange returns *engine.Corrupt if damage may have hidden rows or tombstones from earlier
// reads of the stored keys in [from, to). The tables that those reads used are either still there,
// or were the input of a compaction.
func (e *Engine) verifyRange(from, to []byte) error {
	tables, err := e.listTables()
	if err != nil {
		return err
	}
	for _, t := range tablesOf(tables, from, to) {
		if err := e.findDamage(t.ID, spanOf(t), from, to); err != nil {
			return err
		}
	}
	return e.checkCompactions()
}

// tablesOf returns the tables that an iteration over the stored keys in [from, to) depends on.
//
// Besides those that overlap the range, these are its neighbours in the same family on each level.
// For example, a scan of [a, c) also looks at the first key of a table that begins at x. If damage
// has moved that key to an earlier family, it comes first in the merge, and ends the scan.
func tablesOf(tables []badger.TableInfo, from, to []byte) (needed []badger.TableInfo) {
	before, after := map[int]badger.TableInfo{}, map[int]badger.TableInfo{} // by level
	for _, t := range tables {
		switch {
		case overlaps(t, from, to):
			needed = append(needed, t)
		case len(from) == 0 || t.Left[0] > from[0] || t.Right[0] < from[0]:
		case t.Level == 0:
			needed = append(needed, t)
		case bytes.Compare(y.ParseKey(t.Right), from) < 0:
			if nearest, ok := before[t.Level]; !ok || y.CompareKeys(t.Left, nearest.Left) > 0 {
				before[t.Level] = t
			}
		default:
			if nearest, ok := after[t.Level]; !ok || y.CompareKeys(t.Left, nearest.Left) < 0 {
				after[t.Level] = t
			}
		}
	}

	// A table that extends beyond the range keeps the iteration from its neighbour.
	for _, t := range needed {
		if bytes.Compare(y.ParseKey(t.Left), from) < 0 {
			delete(before, t.Level)
		}
		if bytes.Compare(y.ParseKey(t.Right), to) >= 0 {
			delete(after, t.Level)
		}
	}
	return slices.AppendSeq(slices.AppendSeq(needed, maps.Values(before)), maps.Values(after))
}

// findDamage verifies the blocks of a table that the stored keys in [from, to) depend on. It adds
// their damage to the suspects, so that ordinary reads fail too. keys is the span of the table.
func (e *Engine) findDamage(id uint64, keys span, from, to []byte) error {
	var found []damage
	err := e.withTable(id, func(t tableFile) error {
		runs, err := t.damagedRuns(t.blocksOf(from, to))
		for _, run := range runs {
			found = append(found, damage{t.keysOf(run, keys.families()), id, run})
		}
		return err
	})
	if !errors.As(err, new(*engine.Corrupt)) {
		return err
	}

	if len(found) == 0 { // it is in the index or the footer
		found = []damage{{keys.families(), id, allBlocks}}
	}
	added := false
	for _, d := range found {
		added = e.suspects.addDamage(d) || added
	}
	if added {
		e.opts.Logger.Error("a table is damaged; check the disk", "dir", e.dir, "err", err)
	}
	return err
}

// verifyEnds verifies the index and the first and last block of every table, before Badger opens
// them. That cannot wait for a table's first use. Badger takes a table's range from its last block,
// and panics in a goroutine of its own if it cannot. Reads beside a table look at its ends too.
func (e *Engine) verifyEnds(o badger.Options) error {
	file, err := os.Open(filepath.Join(e.dir, manifestFile))
	if os.IsNotExist(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()

	// Other tables than those of the manifest may be incomplete after a crash.
	manifest, _, err := badger.ReplayManifestFile(file, o.ExternalMagicVersion, o)
	if err != nil {
		return err
	}
	for id := range manifest.Tables {
		err := e.withTable(id, func(t tableFile) error {
			return cmp.Or(t.check(blockRange{0, 0}), t.check(blockRange{t.lastBlock(), t.lastBlock()}))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// listTables fails the engine if a damaged index makes Badger panic, which leaves a level locked.
func (e *Engine) listTables() (tables []badger.TableInfo, err error) {
	defer func() {
		if err != nil {
			err = e.fail(err)
		}
	}()
	defer notePanic(&err)
	return e.db.Tables(), nil
}

// checkCompactions returns an error if the engine has failed, or if any compaction whose output is
// in use has read damage.
func (e *Engine) checkCompactions() error {
	e.condemn(e.inputs.catchUp())
	select {
	case <-e.failed:
		return e.failure
	default:
		return nil
	}
}

// overlaps reports whether the range of a table overlaps the stored keys in [from, to).
func overlaps(t badger.TableInfo, from, to []byte) bool {
	return bytes.Compare(y.ParseKey(t.Right), from) >= 0 && bytes.Compare(y.ParseKey(t.Left), to) < 0
}
