package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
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

// errGap means that the URL has a newer chain, and lacks the changes up to its beginning.
var errGap = errcode.New(errcode.FailedPrecondition, "the backups have a gap")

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

	// currentAt is when the last search began that found nothing new. The follower's reports read it.
	currentAt atomic.Pointer[time.Time]
}

// step leads from one position to the end of a later layer.
type step struct {
	from, to keyspace.Position // to lacks Replay until the changes are read
	replaces bool              // it is a load, and gives up an open step

	full    *reader
	last    *layer.Manifest
	catalog *keyspace.Catalog // the source's, at to

	sameCatalog bool // from has the same catalog, and the same keyspaces with raw keys
}

func openStandbySource(ctx context.Context, url string, o StandbyOptions) (s *standbySource, err error) {
	s = new(standbySource)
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

// newestLoad returns the load of another cluster's newest chain, which must reach beyond a time.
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
	case entries[0].Err != nil:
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
		return nil, problem.NotMet("flotilla status at the source, whose backup job must run",
			"the newest chain, %s, has no restorable layer after %s yet", newest.ID, showTime(max(after, newest.Timestamp)))
	}

	load, err := newStep(ctx, keyspace.Position{}, full, last)
	if err == nil {
		load.to.Load, load.replaces = true, state.Next.IsSet()
	}
	return load, err
}

// stepAfter returns the next step after a position, or nil if the URL has nothing new. Unless the
// search is thorough, it may take some seconds to find a new chain, or a gap.
func (s *standbySource) stepAfter(ctx context.Context, from keyspace.Position, thorough bool) (*step, error) {
	began := time.Now()
	next, fault := s.stepInChain(ctx, from)
	if next != nil || fault != nil && !isDamage(fault) {
		return next, fault
	}
	if fault == nil && !thorough && time.Since(s.listedAt) < 2*pollInterval {
		return nil, nil
	}

	next, unreachable, err := s.stepToSuccessor(ctx, from)
	if next == nil {
		s.damage = nil // the file may be intact the next time
	}
	switch {
	case next != nil || err != nil:
		return next, err
	case unreachable != nil && (thorough || fault != nil || s.isEstablished(ctx, unreachable)):
		return nil, gapBefore(unreachable, from)
	case fault != nil:
		return nil, problem.Because(errGap, "the file from another copy, or flotilla standby reload",
			"the standby stays at %s, because %v", showTime(from.At), fault)
	case unreachable == nil:
		s.currentAt.Store(&began)
	}
	s.listedAt = began
	return nil, nil
}

// isEstablished reports whether the predecessor of a chain can get no further layer.
func (s *standbySource) isEstablished(ctx context.Context, m *manifest) bool {
	_, err := folder{s.bucket, m.ID}.chain(m, nil).Manifest(ctx, layersOfChangeover)
	return err == nil
}

func gapBefore(m *manifest, from keyspace.Position) error {
	const advice = "flotilla standby reload, which replaces the standby's keys with those of the newest chain"
	if m.ClusterID != from.Cluster {
		return problem.Because(errGap, advice, "the standby stays at %s, because the newer chain %s belongs to another cluster than its source",
			showTime(from.At), m.ID)
	}
	return problem.Because(errGap, advice, "the standby stays at %s, because the backups lack the changes from then until chain %s begins at %s",
		showTime(from.At), m.ID, showTime(m.Timestamp))
}

// avoidDamage takes the error of a step that has not begun. It reports whether a shorter step, or one
// into another chain, may succeed.
func (s *standbySource) avoidDamage(err error) bool {
	damage, is := errors.AsType[*Damaged](err)
	if !is || s.damage != nil && s.damage.File == damage.File {
		return false
	}
	s.damage = damage
	return true
}

// damageOf returns the known damage of a layer's files, or nil.
func (s *standbySource) damageOf(m *layer.Manifest) error {
	if s.damage == nil {
		return nil
	}
	chain, name, _ := strings.Cut(s.damage.File, "/")
	if number, _ := layer.NumberOf(name); chain == m.Chain && number == m.Number {
		return s.damage
	}
	return nil
}

func (s *standbySource) stepInChain(ctx context.Context, from keyspace.Position) (*step, error) {
	full, err := s.open(ctx, from.Chain)
	if err != nil {
		return nil, err
	}
	reached, err := layerAt(ctx, full, from)
	if err != nil {
		return nil, err
	}

	last, err := s.laterEnd(ctx, full, reached, from.At)
	if last == nil {
		return nil, err
	}
	next, err := newStep(ctx, from, full, last)
	if err == nil {
		next.sameCatalog = last.Catalog == reached.Catalog && slices.Equal(last.RawKeyspaces, reached.RawKeyspaces)
	}
	return next, err
}

// laterEnd returns a layer after m that ends after a time and outside all gaps, or nil. It returns
// such a layer also if a later one is damaged.
func (s *standbySource) laterEnd(ctx context.Context, full *reader, m *layer.Manifest, after uint64) (end *layer.Manifest, _ error) {
	var size uint64
	for count := 0; end == nil || size < stepBytes && count < stepLayers; count++ {
		next, err := full.layers().Manifest(ctx, m.Number+1)
		if err == nil && next.Previous != m.Hash {
			err = full.Damaged(layer.Name(next.Number), "does not continue %s", layer.Name(m.Number))
		}
		if isMissing(err) {
			return end, nil
		}
		if err == nil {
			err = s.damageOf(next)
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

func isMissing(err error) bool {
	damaged, is := errors.AsType[*Damaged](err)
	return is && damaged.Why == whyMissing
}

// stepToSuccessor returns a step into a newer chain of the source. If there is none, it returns any
// chain that begins after the position.
func (s *standbySource) stepToSuccessor(ctx context.Context, from keyspace.Position) (_ *step, unreachable *manifest, _ error) {
	newer, err := s.chainsAfter(ctx, from)
	if err != nil {
		return nil, nil, err
	}

	for _, m := range newer {
		switch {
		case m.Timestamp > from.At+1:
			unreachable = m
		case m.ClusterID == from.Cluster:
			if next, err := s.stepInto(ctx, m, from); next != nil || err != nil {
				return next, nil, err
			}
		}
	}
	return nil, unreachable, nil
}

// stepInto returns the first step in a chain that begins at or just after a position, or nil.
func (s *standbySource) stepInto(ctx context.Context, m *manifest, from keyspace.Position) (*step, error) {
	last, err := s.laterEnd(ctx, &reader{folder: folder{s.bucket, m.ID}, manifest: m}, m.origin(), from.At)
	if last == nil {
		return nil, err
	}
	full, err := s.open(ctx, m.ID)
	if err != nil {
		return nil, err
	}

	// After a change of the recipients, a chain begins one timestamp after its predecessor. Only its
	// full backup has the transactions that have committed at that timestamp.
	next, err := newStep(ctx, from, full, last)
	if err == nil {
		next.to.Load = m.Timestamp > from.At
	}
	return next, err
}

// chainsAfter returns the full backups of the chains after that of a position, the newest first.
func (s *standbySource) chainsAfter(ctx context.Context, p keyspace.Position) (newer []*manifest, _ error) {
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
			if m, err = (folder{s.bucket, id}).manifest(ctx); isDamage(err) { // a running backup has no manifest yet
				continue
			} else if err != nil {
				return nil, err
			}
		}
		s.manifests[id] = m
		if isWholeChain(m.Info) {
			newer = append(newer, m)
		}
	}
	return newer, nil
}
