package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// chainJob is one run of CreateIncremental or Follow. It chooses the chain to write to.
type chainJob struct {
	*creation // is copied for each full backup
	options   ChainOptions
	callbacks *sync.Mutex // is held during each

	follower string // see layer.Manifest
	frequent bool   // the scheduler may expect a layer every minute
	started  bool   // it has found or begun a chain

	announcementFails bool // the user has been told that the file of the promotion cannot be written

	switching atomic.Bool // the cluster has just been demoted

	suspect *suspectChain // the last error of that kind

	successorAt client.Timestamp // the time of the next full backup, or 0 for the present
}

func openChainJob(ctx context.Context, cluster Cluster, url string, o ChainOptions) (*chainJob, error) {
	o.FullEvery, o.HoldChainFor = cmp.Or(max(o.FullEvery, 0), DefaultFullEvery), cmp.Or(max(o.HoldChainFor, 0), DefaultChainHold)
	callbacks := new(sync.Mutex)
	o.Notify, o.Progress = serialized(callbacks, o.Notify), serialized(callbacks, o.Progress)
	c, err := openCreation(ctx, cluster, url, o.CreateOptions, true)
	if err != nil {
		return nil, err
	}
	if c.Transactional {
		return &chainJob{creation: c, options: o, callbacks: callbacks}, nil
	}
	if c.close(); c.Kind == kind.Raw {
		return nil, problem.Because(ErrWrongKind, "flotilla backup create without --incremental", "the cluster holds raw keys, which have no history, so only full backups can copy them")
	}
	return nil, problem.Because(ErrWrongKind, "again after its first transaction", "a chain needs a transactional cluster, and this one has not been used yet")
}

// continued returns the chain to continue, or nil if a new one must begin.
func (j *chainJob) continued(ctx context.Context) (*chainWriter, error) {
	j.successorAt = 0
	catalog, err := j.ReadCatalog(ctx)
	if err == nil {
		err = j.checkCatalog(ctx, catalog)
	}
	if err != nil {
		return nil, err
	}
	if err := j.checkLastChain(ctx); err != nil {
		return nil, err
	}
	if err := j.checkDestination(ctx); err != nil {
		return nil, err
	}
	j.announcePromotion(ctx, &catalog.Standby)
	if err := j.checkEncryption(ctx); err != nil {
		return nil, err
	}

	full, err := j.newest(ctx)
	if err != nil {
		return nil, err
	}
	if full == nil {
		return nil, j.checkPrefix(ctx)
	}
	e, err := folder{j.bucket, full.ID}.entry(ctx)
	if err != nil {
		return nil, err
	}
	if e.State == Complete {
		if err := j.scrubber(full).Step(ctx, e.survey.Last); isUnusable(err) {
			e.State, e.Err = Unusable, err
		} else if err != nil {
			return nil, err
		}
	}
	if e.State != Complete {
		j.withdraw(ctx, full.ID)
	}
	if err := j.keepUnreadable(ctx, full.ID, e.Err); err != nil {
		return nil, err
	}
	if err := j.checkTime(ctx, full.ID, e.survey.End); err != nil {
		return nil, err
	}

	switch {
	case j.options.NewChain:
		return nil, nil
	case e.State != Complete:
		return j.abandon(full, fmt.Sprint("is unusable: ", e.Err))
	case catalog.Standby.Promoted > full.Timestamp:
		return j.abandon(full, whyPromoted)
	case j.Keyspace != "" && catalog.Named(j.Keyspace).ID != full.KeyspaceID:
		return j.abandon(full, "is that of an earlier keyspace with this name")
	case full.RecipientsHash != seal.HashOfRecipients(j.Recipients):
		return nil, j.succeed(ctx, j.writer(full, e.survey, catalog), catalog)
	}
	return j.takeOver(ctx, j.writer(full, e.survey, catalog))
}

// keepUnreadable returns an error if a chain must not be given up for a fault, which may be nil.
//
// A read that fails says nothing about the file. The storage may be throttling with an unknown code,
// or have lost its credentials or its server for a moment, and a new chain would leave a gap. So the
// job keeps trying for as long as the chain has its hold. Only archived files do not come back by
// themselves.
func (j *chainJob) keepUnreadable(ctx context.Context, id string, fault error) error {
	if !isUnreadable(fault) || bucket.IsArchived(fault) || j.options.NewChain {
		return nil
	}
	holds, err := j.Holds(ctx)
	if err != nil || heldEnd(holds, id) == 0 {
		return err
	}
	return chainUnavailable{id, fault}
}

// succeed lets the next chain begin where one with other recipients ends, so that no time lies between
// them. The job cannot extend the old chain instead: it does not know those keys, and they may have
// been replaced because others have them.
func (j *chainJob) succeed(ctx context.Context, old *chainWriter, catalog *keyspace.Catalog) error {
	j.notef("beginning a new chain with a full backup, because chain %s has other recipients", old.full.ID)
	_, err := old.checkHolds(ctx)

	// A full backup has the present keyspaces, which must be those of its time.
	otherKeyspaces := area.DroppedAfter(catalog, old.watching, old.end().Time()) ||
		j.whole() && !slices.Equal(old.layers.Last.KeyspaceIDs, layer.KeyspaceIDs(catalog))

	switch {
	case errors.As(err, new(*brokenChain)):
		j.notef("the times between the two chains cannot be restored, because %v", err)
	case err != nil:
		return err
	case otherKeyspaces:
		j.notef("the times between the two chains cannot be restored, because a keyspace was created or dropped meanwhile")
	default:
		j.successorAt = old.end() + 1 // an equal time would not show which chain is the newer
	}
	return nil
}

// scrubber returns a scrubber of a chain, which begins at the file that has last failed a check.
func (j *chainJob) scrubber(full *manifest) *layer.Scrubber {
	if j.suspect != nil && j.suspect.id == full.ID {
		return j.suspect.files
	}
	return layer.NewScrubber(folder{j.bucket, full.ID}.chain(full, nil))
}

// checkLastChain notices that the job's last chain has lost its manifest, so that newest skips it.
func (j *chainJob) checkLastChain(ctx context.Context) error {
	id, err := j.chainMemo().Load()
	if err != nil || !idForm.MatchString(id) {
		return err
	}
	if _, err := (folder{j.bucket, id}).manifest(ctx); isUnusable(err) {
		j.notef("chain %s cannot be restored at present: %v", id, err)
		j.withdraw(ctx, id)
	}
	return nil
}

// checkTime rejects a cluster whose time is not after the end of a chain.
func (j *chainJob) checkTime(ctx context.Context, id string, end uint64) error {
	now, err := j.Now(ctx)
	if err == nil && uint64(now) <= end {
		return problem.NotMet("correct the scheduler's clock, or use another URL",
			"chain %s ends at %s, and the cluster's time has gone back to %s", id, showTime(end), showTime(uint64(now)))
	}
	return err
}

// takeOver is the part of continued that concerns the holds.
func (j *chainJob) takeOver(ctx context.Context, c *chainWriter) (*chainWriter, error) {
	holds, err := c.checkHolds(ctx)
	if broken, ok := errors.AsType[*brokenChain](err); ok {
		return j.abandon(c.full, broken.why)
	} else if err != nil {
		return nil, err
	}
	j.started = true
	if j.predecessor == "" { // the state directory is new
		j.rememberBackup(c.full.ID)
	}

	c.held = client.Timestamp(heldEnd(holds, c.full.ID))
	switch {
	case c.held == 0 && holds[fullHoldName(c.full.ID)] > uint64(c.end()):
		return j.abandon(c.full, "has no hold any more") // only the second one is left
	case c.held > c.end() && c.layers.Taken(ctx):
		return nil, c.otherWriter()
	case c.held > c.end():
		j.notef("chain %s has lost its last layers: it had reached %s, and now ends at %s; the job copies these changes again if the cluster still has them",
			c.full.ID, showTime(uint64(c.held)), showTime(uint64(c.end())))
		j.withdraw(ctx, c.full.ID)
	}

	// A hold that is in its place is not renewed, so that a job that only fails lets it expire.
	if c.held != c.end() {
		if err := c.moveHold(ctx); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (j *chainJob) abandon(full *manifest, why string) (*chainWriter, error) {
	j.notef("beginning a new chain with a full backup, because chain %s %s", full.ID, why)
	return nil, nil
}

// mustBeginAgain reports whether err means that a chain cannot be continued, and tells the user so.
func (j *chainJob) mustBeginAgain(err error) bool {
	switch {
	case errors.As(err, new(*brokenChain)):
		j.notef("beginning a new chain with a full backup, because %v", err)
	case errors.Is(err, client.ErrTooOld):
		j.notef("beginning a new chain with a full backup, because garbage collection has passed the end of the last one, or a recovery has")
	default:
		return false
	}
	return true
}

// newest returns the full backup of this cluster's newest chain of the job's keys, or nil.
func (j *chainJob) newest(ctx context.Context) (*manifest, error) {
	ids, err := listIDs(ctx, j.bucket)
	if err != nil {
		return nil, err
	}
	var own, foreign *manifest
	for _, id := range slices.Backward(ids) {
		// Within one millisecond, only the manifests show the order.
		if own != nil && id[:len(idTime)] != own.ID[:len(idTime)] {
			break
		}
		switch m, err := (folder{j.bucket, id}).manifest(ctx); {
		case isUnreadable(err):
			if err := j.keepUnreadable(ctx, id, err); err != nil {
				return nil, err
			}
			j.notef("skipping backup %s: %v", id, err)
		case isUnusable(err):
		case err != nil:
			return nil, err
		case !j.hasKeysOf(m):
		case m.ClusterID != j.Scheduler.ClusterID():
			foreign = cmp.Or(foreign, m)
		case own == nil || m.Timestamp > own.Timestamp:
			own = m
		}
	}
	if own != nil {
		return own, nil
	}
	if foreign != nil && !j.options.NewChain {
		return nil, problem.NotMet("another URL, or --new-chain if this cluster replaces that one", "chain %s belongs to cluster %d, and this is cluster %d", foreign.ID, foreign.ClusterID, j.Scheduler.ClusterID())
	}
	j.notef("beginning a new chain with a full backup, because %s has no chain of these keys to continue", j.bucket)
	return nil, nil
}

func (j *chainJob) hasKeysOf(m *manifest) bool {
	return m.Chain && m.Keyspace == j.Keyspace && bytes.Equal(m.Prefix, j.Prefix)
}

// begin makes or continues the full backup of a new chain. See creation for extendPredecessor.
func (j *chainJob) begin(ctx context.Context, extendPredecessor func(context.Context, uint64) error) (*chainWriter, error) {
	catalog, err := j.ReadCatalog(ctx)
	if err == nil {
		err = j.checkCatalog(ctx, catalog)
	}
	if err != nil {
		return nil, err
	}
	// The first watch of a cluster makes it record range deletions, which it must do from the backup's time on.
	first := chainWriter{chainJob: j, watching: j.watched(catalog)}
	for _, err := range first.record(ctx, 0, 0, Options{}.meter(Progress{}), new(layer.Deletions).Add) {
		if err != nil {
			return nil, err
		}
		break
	}
	run := *j.creation
	run.watcher, run.startAt, run.extendPredecessor = &first, j.successorAt, extendPredecessor
	m, err := run.create(ctx)
	if err != nil {
		return nil, err
	}
	run.hold.Leave() // it stays until the chain has its own
	c := j.writer(m, layer.Survey{Last: m.origin()}, &run.Catalog)
	if err := c.moveHold(ctx); err != nil {
		return nil, err
	}
	j.options.NewChain, j.started, j.successorAt = false, true, 0
	_ = c.updateRawKeys(ctx) // only for its remark: the first layer looks again
	return c, j.journal.Reset()
}

// findDeletions records what a chain's full backup may lack, because the deletion of a range ignores
// holds. REQUIRES: all rows have been read.
func (c *creation) findDeletions(ctx context.Context, m *manifest, x *index, dropped []string) error {
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	catalog, err := c.ReadCatalog(ctx)
	if err != nil {
		return err
	}
	var found layer.Deletions
	for _, a := range c.areas {
		if slices.Contains(dropped, a.Keyspace) {
			found.Include(a.Range, layer.DropTime(catalog, a.ID, m.Timestamp, uint64(now)))
		}
	}
	for _, err := range c.watcher.record(ctx, c.Timestamp, now, Options{}.meter(Progress{}), found.Add) {
		if err != nil {
			return err
		}
	}
	m.DeletedAt, x.DeletedFrom, x.DeletedTo, x.Deletions = found.At, found.Start, found.End, found.Each
	if found.At != 0 {
		c.notef("keys were deleted with their history during the full backup, so chain %s is restorable only from %s", m.ID, showTime(found.At))
	}
	return nil
}

// watched returns a range that has all transactional keys of the job. REQUIRES: checkCatalog has passed.
func (j *chainJob) watched(catalog *keyspace.Catalog) keyspace.Range {
	if j.Keyspace == "" {
		return keyspace.PrefixRange(j.Prefix)
	}
	modes := j.areasIn(catalog)
	return modes[slices.IndexFunc(modes, func(a area.Area) bool { return a.Transactional })].Range
}

func (j *chainJob) watch(ctx context.Context, keys keyspace.Range, after, until client.Timestamp) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		kv := j.KV
		if j.Keyspace == "" && !j.whole() && keys.Overlaps(keyspace.Txn.Reserved()) { // a prefix selects no keys of API V2
			kv = j.NewClient(false)
			defer kv.Close()
		}
		kv.Watch(ctx, client.Watch{From: keys.Start, To: keys.End, After: client.Position{Cluster: j.Scheduler.ClusterID(), Time: after}, Until: until})(yield)
	}
}
