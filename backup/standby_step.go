package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/kv/overlay"
)

// take reads all changes of a step, and only then changes the cluster. A step whose files are damaged
// or unreachable therefore leaves the standby consistent.
func (f *standbyJob) take(ctx context.Context, s *step) error {
	builder := overlay.NewBuilder(f.source.tempDir, sortBytes)
	defer builder.Close()
	count, err := f.read(ctx, s, builder)
	if err != nil {
		return err
	}

	// An earlier release drops the fields that it does not know from the catalog, so a new follower
	// cannot rely on what its predecessor has copied.
	if count > 0 || !s.sameCatalog || !f.mirrored {
		changes, err := builder.Finish(ctx)
		if err != nil {
			return err
		}

		// A follower that is told to stop first finishes a short step.
		writing, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		grace := stopTimeout
		if s.to.Load {
			grace = 0
		}
		defer context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })()

		ctx = writing
		if err := f.apply(ctx, s, changes); err != nil {
			return err
		}
	}

	if err := f.send(ctx, standby.Commit, s.to); err != nil {
		return err
	}
	if f.Reached != nil {
		f.Reached(reachedAt(s.to))
	}
	return nil
}

// read sorts the changes of a step, returns their number, and completes the step's position.
func (f *standbyJob) read(ctx context.Context, s *step, changes *overlay.Builder) (count int, err error) {
	tail := layer.Tail{After: s.from.At, First: s.from.Replay, Last: s.last}
	if s.to.Chain != s.from.Chain {
		tail.First = 1
	}
	if s.to.Load {
		tail.After = 0
		f.notef("loading backup %s of cluster %d, up to %s", s.to.Chain, s.to.Cluster, showTime(s.to.At))
		if err := f.verifyFull(ctx, s.full); err != nil {
			return 0, err
		}
	}

	s.to.Replay, err = s.full.layers().ReplayTail(ctx, tail, func(c layer.Change) error {
		count++
		switch c.Kind {
		case layer.Put:
			return changes.Put(ctx, c.Key, c.Value, c.Deadline)
		case layer.Delete:
			return changes.Delete(ctx, c.Key)
		}
		changes.Reset(c.Range())
		return nil
	})
	return count, err
}

func (f *standbyJob) verifyFull(ctx context.Context, full *reader) error {
	v := verifier{meter: Options{Progress: f.Progress}.meter(Progress{Step: "verifying", TotalBytes: full.StoredBytes})}
	return f.each(ctx, len(full.Rows), func(ctx context.Context, i int) error {
		return v.verifyRows(ctx, full.folder, full.Rows[i], full, i)
	})
}

// apply records a step, and gives the cluster the keyspaces and the keys of its end.
func (f *standbyJob) apply(ctx context.Context, s *step, changes *overlay.Overlay) error {
	merged := s.full.withCatalog(s.catalog)
	wanted := func(keys keyspace.Range) rowSeq { return changes.Apply(ctx, keys, noRows) }
	if s.to.Load {
		merged.merge(s.full, changes)
		wanted = func(keys keyspace.Range) rowSeq { return merged.rowsIn(ctx, keys) }
	}
	if err := f.checkReserved(ctx, s.catalog, wanted); err != nil {
		return err
	}

	if s.replaces {
		f.notef("waiting until the writes of the unfinished step have ended")
		if err := env.Real().Sleep(ctx, time.Until(f.acquiredAt.Add(2*batchTimeout))); err != nil {
			return err
		}
	}
	if _, err := f.cluster.ChangeRole(ctx, f.requestWithCatalog(standby.Begin, s)); err != nil {
		return err
	}
	if s.to.Load {
		f.releaseHolds(ctx)
	}

	own, err := f.mirror(ctx, s)
	if err != nil {
		return err
	}
	f.mirrored = true
	f.setProblem(nil)

	w := newStandbyWriter(f, own)
	if s.to.Load {
		return w.load(ctx, merged)
	}
	return w.update(ctx, changes)
}

// checkReserved fails if the source has keys of V1 clients for which the standby has no place.
func (f *standbyJob) checkReserved(ctx context.Context, source *keyspace.Catalog, rows func(keyspace.Range) rowSeq) error {
	if source.Reservation == keyspace.Reserved {
		return nil
	}
	own, err := f.cluster.ReadCatalog(ctx)
	if err != nil || own.Reservation != keyspace.Reserved {
		return err
	}

	for _, m := range []keyspace.Mode{keyspace.Raw, keyspace.Txn} {
		for _, err := range rows(m.Reserved()) {
			return cmp.Or(err, problem.NotMet("a new cluster without keyspaces",
				`the source has keys that begin with r\x00 or x\x00, which this cluster keeps for keyspaces`))
		}
	}
	return nil
}

func (f *standbyJob) requestWithCatalog(action standby.Action, s *step) standby.Request {
	req := f.request(action, s.to)
	req.Catalog, req.RawKeyspaces = s.catalog, s.rawKeyspaces()
	return req
}

// releaseHolds ends the holds of the chains that a demoted cluster has left. No job can continue them.
func (f *standbyJob) releaseHolds(ctx context.Context) {
	holds, _ := f.cluster.Holds(ctx) // otherwise they expire
	for name := range holds {
		if strings.HasPrefix(name, "backup-") {
			f.cluster.Release(ctx, name)
		}
	}
}

// mirror returns the standby's catalog once that has the keyspaces and grants of a step's end.
func (f *standbyJob) mirror(ctx context.Context, s *step) (*keyspace.Catalog, error) {
	const pause, usual = 100 * time.Millisecond, 30 * time.Second

	req := f.requestWithCatalog(standby.Mirror, s)
	f.noteRawKeys(req.RawKeyspaces)

	for began := time.Now(); ; {
		resp, err := f.cluster.ChangeRole(ctx, req)
		switch {
		case err != nil:
			return nil, err
		case resp.Waits == "":
			return f.cluster.ReadCatalog(ctx)
		case time.Since(began) > usual:
			f.setProblem(errors.New(resp.Waits))
		}
		if err := env.Real().Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

// rawKeyspaces returns the names of the keyspaces in which the source's job has found raw keys.
func (s *step) rawKeyspaces() (names []string) {
	ids := slices.Clone(s.last.RawKeyspaces)
	if s.last.Number == 0 {
		for _, p := range s.full.Parts {
			if a, _ := s.full.areas.Find(p.From); !a.Transactional {
				ids = append(ids, a.ID)
			}
		}
	}

	for _, k := range s.catalog.Keyspaces {
		if slices.Contains(ids, k.ID) {
			names = append(names, k.Name)
		}
	}
	return names
}

func (f *standbyJob) noteRawKeys(names []string) {
	var text string
	if len(names) > 0 {
		text = lacksRawKeys(names)
	}
	if text != f.notedRaw && text != "" {
		f.notef("%s", text)
	}
	f.notedRaw = text
}

func lacksRawKeys(names []string) string {
	return fmt.Sprintf("the source has raw keys in the %s, and the standby does not get them: only full backups copy raw keys",
		problem.Keyspaces(names))
}
