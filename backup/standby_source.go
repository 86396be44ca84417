package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// A step of a standby that is behind takes layers up to one of these limits. That bounds its
// temporary files, and the time for which the standby has no consistent state.
const (
	stepBytes  = 128 << 20
	stepLayers = 360
)

// While a job of 0.5.0 changes over to a new chain, the old one may end before the new one begins. It
// gets its last layer at about the same time as the new chain gets its first.
const layersOfChangeover = 3

// standbySource chooses the steps of a standby from the chains at a URL. It calls no cluster.
type standbySource struct {
	bucket     bucket.Bucket
	identities []age.Identity
	tempDir    string

	manifests map[string]*manifest // of the full backups at the URL, by id
	opened    *reader              // the full backup of the last step
	listedAt  time.Time            // when a search for a newer chain last found none

	// damage is that of a file of changes, which the next search for a step must stop before.
	damage *Damaged

	absent map[string]*absence // by the file's path

	promotions map[string]announcement // the files at the URL, by name

	// currentAt is when the last search began that found nothing new. The follower's reports read it.
	currentAt atomic.Pointer[time.Time]
}

// step leads from one position to the end of a later layer.
type step struct {
	from, to keyspace.Position // to lacks Replay until the changes are read
	replaces bool              // it is a load, and gives up an open step or a sealed promotion

	full    *reader
	last    *layer.Manifest
	catalog *keyspace.Catalog // the source's, at to

	sameCatalog bool // from has the same catalog, and the same keyspaces with raw keys
}

func openStandbySource(ctx context.Context, url string, o StandbyOptions) (s *standbySource, err error) {
	s = &standbySource{absent: make(map[string]*absence)}
	if s.identities, err = seal.ParseIdentities(o.Identities); err != nil {
		return nil, err
	}
	if s.bucket, err = bucket.Open(ctx, url); err != nil {
		return nil, err
	}
	s.tempDir, err = bulk.CreateStateDir(o.StateDir)
	return s, err
}

// open returns the full backup of a chain.
func (s *standbySource) open(ctx context.Context, id string) (*reader, error) {
	if s.opened != nil && s.opened.ID == id {
		return s.opened, nil
	}

	d := folder{s.bucket, id}
	m, err := d.manifest(ctx)
	if err != nil {
		return nil, err
	}
	full, err := d.open(ctx, m, s.identities)
	if err == nil {
		s.opened = full
	}
	return full, err
}

func (r *reader) layers() layer.Chain { return r.chain(r.manifest, r.identities) }

func isWholeChain(i Info) bool { return i.Chain && i.Keyspace == "" && len(i.Prefix) == 0 }

// newStep returns the step to the end of a layer.
func newStep(ctx context.Context, from keyspace.Position, full *reader, last *layer.Manifest) (*step, error) {
	catalog, _, err := full.layers().CatalogAt(ctx, layer.Path{Last: last}, last.UpTo, &full.Catalog)
	if err != nil {
		return nil, err
	}
	if !full.withCatalog(catalog).validCatalog() {
		return nil, full.Damaged(last.Catalog.Name, "is malformed")
	}

	final := catalog.Standby.Final
	to := keyspace.Position{
		Cluster: full.ClusterID, Chain: full.ID, Layer: last.Number, Hash: last.Hash, At: last.UpTo,
		Final: final != 0 && final <= last.UpTo,
	}
	return &step{from: from, to: to, full: full, last: last, catalog: catalog}, nil
}

// openStep returns a step that a follower has begun.
func (s *standbySource) openStep(ctx context.Context, from, to keyspace.Position) (*step, error) {
	full, err := s.open(ctx, to.Chain)
	if err != nil {
		return nil, err
	}
	last, err := layerAt(ctx, full, to)
	if err != nil {
		return nil, err
	}

	begun, err := newStep(ctx, from, full, last)
	if err == nil {
		begun.to = to
	}
	return begun, err
}

// layerAt fails if the chain has gone back and grown again. Its new layers may have another history.
func layerAt(ctx context.Context, full *reader, p keyspace.Position) (*layer.Manifest, error) {
	m, err := full.layers().Manifest(ctx, p.Layer)
	if err == nil && m.Hash != p.Hash {
		return nil, full.Damaged(layer.Name(p.Layer), "was replaced")
	}
	return m, err
}

// newestLoad returns the load of another cluster's newest chain, up to its last whole layer. That
// must end after a time.
func (s *standbySource) newestLoad(ctx context.Context, state *keyspace.Standby, own, after uint64) (*step, error) {
	entries, err := list(ctx, s.bucket)
	if err != nil {
		return nil, err
	}

	const advice = "the URL of the source's flotilla backup follow, without --keyspace or --prefix"
	entries = slices.DeleteFunc(newestFirst(entries), func(e Entry) bool {
		return e.State == Incomplete || e.hasManifest() && (!isWholeChain(e.Info) || e.ClusterID == own)
	})
	switch {
	case len(entries) == 0:
		return nil, problem.Because(ErrNotFound, advice, "%s has no continuous backup of all keys of another cluster", s.bucket)
	case entries[0].Err != nil && !errors.Is(entries[0].Err, entries[0].survey.Fault): // not only a layer is unusable
		return nil, entries[0].Err
	}

	newest := entries[0]
	full, err := s.open(ctx, newest.ID)
	if err != nil {
		return nil, err
	}
	last := newest.survey.Last
	for last.Number > 0 && newest.survey.Last.Gaps.Contains(last.UpTo) {
		if last, err = full.layers().Manifest(ctx, last.Number-1); err != nil {
			return nil, err
		}
	}
	if last.UpTo <= after || last.Gaps.Contains(last.UpTo) {
		return nil, cmp.Or(newest.Err, problem.NotMet("flotilla status at the source, whose backup job must run",
			"the newest chain, %s, has no restorable layer after %s yet", newest.ID, showTime(max(after, newest.Timestamp))))
	}

	load, err := newStep(ctx, keyspace.Position{}, full, last)
	if err == nil {
		load.to.Load, load.replaces = true, state.Next.IsSet() || state.Sealed
	}
	return load, err
}

// stepAfter returns the next step after a position, or nil if the URL has nothing new. All files of the
// step exist. If the URL has only changes that cannot be reached, the error matches errGap. Unless the
// search is thorough, it may take some seconds to find a new chain, or such changes.
func (s *standbySource) stepAfter(ctx context.Context, from keyspace.Position, thorough bool) (next *step, err error) {
	defer func() {
		if next != nil {
			clear(s.absent)
		}
	}()

	began := time.Now()
	next, fault := s.stepInChain(ctx, from, thorough)
	if next != nil || fault != nil && !isObstacle(fault) {
		return next, fault
	}
	if fault == nil && !thorough && time.Since(s.listedAt) < 2*pollInterval {
		return nil, nil
	}

	next, unreachable, err := s.stepToSuccessor(ctx, from, thorough)
	if next != nil {
		return next, nil
	}
	s.damage = nil // the file may be intact the next time
	if err != nil && !isObstacle(err) {
		return nil, err
	}

	if fault = cmp.Or(fault, err); fault == nil && unreachable == nil {
		s.currentAt.Store(&began)
	}
	if err = s.explainStop(ctx, from, fault, unreachable, thorough); err == nil {
		s.listedAt = began
	}
	return nil, err
}

// wholeEnd returns the last step that the chains lead to after a position, or nil if there is none. All
// files on the way exist. The step only describes that end, and cannot be taken. obstacle says why
// further changes at the URL cannot be reached, and is nil if there are none.
func (s *standbySource) wholeEnd(ctx context.Context, from keyspace.Position) (end *step, obstacle, err error) {
	return s.lastStep(ctx, from, true)
}

// lastStep is wholeEnd with the choice of stepAfter.
func (s *standbySource) lastStep(ctx context.Context, from keyspace.Position, thorough bool) (end *step, obstacle, _ error) {
	for {
		next, err := s.stepAfter(ctx, from, thorough)
		switch {
		case next != nil:
			end, from = next, next.to
			continue
		case !errors.Is(err, errGap):
			return end, nil, err
		}

		// A wrong URL lacks the standby's own layer, and must not pass for a URL that has a gap.
		switch _, fault := s.openStep(ctx, from, from); {
		case fault == nil:
			return end, err, nil
		case isDamage(fault):
			return end, nil, err
		default:
			return end, nil, fault
		}
	}
}

func (s *standbySource) stepInChain(ctx context.Context, from keyspace.Position, thorough bool) (*step, error) {
	full, err := s.open(ctx, from.Chain)
	if err != nil {
		return nil, err
	}
	reached, err := layerAt(ctx, full, from)
	if err != nil {
		return nil, err
	}

	last, err := s.laterEnd(ctx, full, reached, from.At, thorough)
	if last == nil {
		return nil, err
	}
	next, err := newStep(ctx, from, full, last)
	if err == nil {
		next.sameCatalog = last.Catalog == reached.Catalog && slices.Equal(last.RawKeyspaces, reached.RawKeyspaces)
	}
	return next, err
}

// laterEnd returns a whole layer after m that ends after a time and outside all gaps, or nil. It
// returns such a layer also if a later one is missing or damaged.
func (s *standbySource) laterEnd(ctx context.Context, full *reader, m *layer.Manifest, after uint64, thorough bool) (end *layer.Manifest, _ error) {
	var size uint64
	for count := 0; end == nil || size < stepBytes && count < stepLayers; count++ {
		next, err := full.layers().Manifest(ctx, m.Number+1)
		if isMissing(err) && end == nil {
			if hole, err := s.isHole(ctx, full.folder, m.Number+1, thorough); !hole {
				return nil, err
			}
			next, err = full.layers().Manifest(ctx, m.Number+1)
		}
		if err == nil && next.Previous != m.Hash {
			err = full.Damaged(layer.Name(next.Number), "does not continue %s", layer.Name(m.Number))
		}
		if err == nil {
			err = s.checkFiles(ctx, full.folder, next)
		}

		switch {
		case err != nil && end != nil:
			return end, nil
		case err != nil:
			return nil, err
		case next.UpTo > after && !next.Gaps.Contains(next.UpTo):
			end = next
		}
		m, size = next, size+next.Bytes
	}
	return end, nil
}

// stepToSuccessor returns a step into a newer chain of the source. If there is none, it returns any
// chain that begins after the position, and any fault of the newer chains.
func (s *standbySource) stepToSuccessor(ctx context.Context, from keyspace.Position, thorough bool) (_ *step, unreachable *manifest, fault error) {
	newer, fault := s.chainsAfter(ctx, from, thorough)
	for _, m := range newer {
		switch {
		case m.Timestamp > from.At+1:
			unreachable = m
		case m.ClusterID == from.Cluster:
			next, err := s.stepInto(ctx, m, from, thorough)
			if next != nil || err != nil && !isObstacle(err) {
				return next, nil, err
			}
			fault = cmp.Or(fault, err)
		}
	}
	return nil, unreachable, fault
}

// stepInto returns the first step in a chain that begins at or just after a position, or nil.
func (s *standbySource) stepInto(ctx context.Context, m *manifest, from keyspace.Position, thorough bool) (*step, error) {
	last, err := s.laterEnd(ctx, &reader{folder: folder{s.bucket, m.ID}, manifest: m}, m.origin(), from.At, thorough)
	if last == nil {
		return nil, err
	}
	full, err := s.open(ctx, m.ID)
	if err != nil {
		return nil, err
	}

	// After a change of the recipients, a chain begins one timestamp after its predecessor. Only its
	// full backup has the transactions that have committed at that timestamp.
	isLoad := m.Timestamp > from.At
	if isLoad {
		found, err := full.list(ctx)
		if err = cmp.Or(err, full.requireFiles(found, m.files())); err != nil {
			return nil, err
		}
	}

	next, err := newStep(ctx, from, full, last)
	if err == nil {
		next.to.Load = isLoad
	}
	return next, err
}

// chainsAfter returns the full backups of the chains after that of a position, the newest first. If
// the manifest of one is an obstacle, it returns the others together with that fault.
func (s *standbySource) chainsAfter(ctx context.Context, p keyspace.Position, thorough bool) (newer []*manifest, fault error) {
	ids, err := listIDs(ctx, s.bucket)
	if err != nil {
		return nil, err
	}

	known := s.manifests
	s.manifests = make(map[string]*manifest)
	for _, id := range slices.Backward(ids) {
		if id == p.Chain || id[:len(idTime)] < p.Chain[:min(len(idTime), len(p.Chain))] {
			continue
		}

		m := known[id]
		if m == nil {
			m, err = s.manifestOf(ctx, folder{s.bucket, id}, thorough)
			if err != nil && !isObstacle(err) {
				return nil, err
			}
			fault = cmp.Or(fault, err)
		}
		s.manifests[id] = m
		if m != nil && isWholeChain(m.Info) {
			newer = append(newer, m)
		}
	}
	return newer, fault
}

// manifestOf returns nil for a backup that has neither an intact manifest nor layers. Such a backup may
// still be running.
func (s *standbySource) manifestOf(ctx context.Context, d folder, thorough bool) (*manifest, error) {
	m, err := d.manifest(ctx)
	if !isDamage(err) {
		return m, err
	}
	if hole, err := s.isHole(ctx, d, 0, thorough); !hole {
		return nil, err
	}
	return d.manifest(ctx)
}
