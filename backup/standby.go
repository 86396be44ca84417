package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// pollInterval is the time between two looks at a URL that has nothing new.
var pollInterval = time.Second

// The reasons for which a cluster that serves applications has nothing to follow.
var (
	errPromoted = errcode.New(errcode.FailedPrecondition, "the standby was promoted")
	errInUse    = problem.Because(ErrNotEmpty,
		"a new cluster; to replace the keys of this one, flotilla standby demote --force and flotilla standby reload",
		"the cluster is in use, and so does not become a standby")
)

var errSourceUnused = errors.New("the source has neither keys nor keyspaces yet")

// StandbyOptions configure FollowAsStandby. Progress applies only to the load of a full backup, and
// StateDir needs space for twice the changes of a chain.
type StandbyOptions struct {
	Options

	// Identities are secret keys of age, for encrypted backups.
	Identities []string

	// Wait suits a service. The call then also outlasts the errors before the first load, waits until the
	// source has keys or keyspaces, and keeps running while the cluster is no standby. Meanwhile it
	// demotes the cluster if the URL shows that another cluster was promoted in its place.
	Wait bool

	// Reached is called with each moment of the source that the standby has reached. It may be nil.
	Reached func(Reached)
}

// Reached is a moment of the source, whose keys a standby has.
type Reached struct {
	Backup    string    `json:"backup"` // the id of the chain
	Layer     int       `json:"layer"`
	Timestamp uint64    `json:"timestamp,string"`
	Time      time.Time `json:"time"`

	// SourceDemoted means that the source was demoted at that moment, and that its writes had ended.
	SourceDemoted bool `json:"source_demoted,omitempty"`
}

func reachedAt(p keyspace.Position) Reached {
	return Reached{Backup: p.Chain, Layer: p.Layer, Timestamp: p.At, Time: timeOf(p.At), SourceDemoted: p.Final}
}

// FollowAsStandby makes a new cluster a standby of the cluster whose chains are at a URL, and applies
// their layers until ctx ends. It returns nil when the standby is promoted. It needs an administrator.
//
// A standby serves no application, and none of its keys expires. It has the source's transactional
// keys, keyspaces and grants. Its position is in the cluster, so any machine can continue. Of several
// calls for one cluster, one works, and the others wait to take its place.
//
// Once the cluster is a standby, the call outlasts every error, and reports it to the scheduler. After
// a gap between two chains it changes nothing, until [ReloadStandby] permits that.
func FollowAsStandby(ctx context.Context, cluster Cluster, url string, o StandbyOptions) error {
	f, err := openStandbyJob(ctx, cluster, url, o)
	for noted := false; o.Wait && errors.As(err, new(*scheduler.Unavailable)); noted = true {
		if !noted {
			o.notef("waiting for the cluster: %v", err)
		}
		if err = env.Real().Sleep(ctx, pollInterval); err == nil {
			f, err = openStandbyJob(ctx, cluster, url, o)
		}
	}
	if err != nil {
		return err
	}
	defer f.close(ctx)

	for {
		advanced, err := f.advance(ctx)
		if !o.Wait && errors.Is(err, errPromoted) {
			return nil
		}

		needsUser := isFinal(err) || isDamage(err) || isUnreadable(err)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case needsUser && !o.Wait && !f.enlisted:
			return err
		}

		f.setProblem(err)
		if !advanced && env.Real().Sleep(ctx, pollInterval) != nil {
			return ctx.Err()
		}
	}
}

// standbyJob is the follower of a standby, which is the only process that writes to it. A promotion
// is a follower too.
type standbyJob struct {
	StandbyOptions
	cluster  *remote.Connection
	source   *standbySource  // nil in a promotion without a URL
	identity standby.Request // has the fields that all requests share

	enlisted   bool      // the cluster is known to be a standby
	foundUsed  bool      // the cluster had keys while it served, so a waiting follower need not look again
	acquiredAt time.Time // when the follower last took over
	notedRaw   string    // the last remark about raw keys
	mirrored   bool      // the follower has given the cluster a catalog since it last took over
	newest     *step     // the last result of findNewest

	checkedAt  time.Time // when the follower last looked for a promotion of the other site
	cannotLoad error     // why the last attempt has not made the unused cluster a standby, or nil

	active      atomic.Bool // the scheduler last knew this process as the follower
	problem     atomic.Pointer[string]
	stopReports func()
}

// openStandbyJob begins the follower's reports. The caller must call close. The URL may be empty.
func openStandbyJob(ctx context.Context, cluster Cluster, url string, o StandbyOptions) (_ *standbyJob, err error) {
	f := &standbyJob{StandbyOptions: o}
	f.problem.Store(new(""))
	f.identity.Follower = 1 + rand.Uint64N(math.MaxUint64)
	f.identity.Host, _ = os.Hostname() // it is only shown

	if url != "" {
		if f.source, err = openStandbySource(ctx, url, o); err != nil {
			return nil, err
		}
		f.identity.Location = f.source.bucket.String()
	}
	if f.cluster, err = cluster.connect(ctx); err != nil {
		return nil, err
	}
	f.cluster.Transactional = true

	// The reports continue while a stopped follower finishes its step.
	reporting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var reporter sync.WaitGroup
	reporter.Go(func() { f.keepReporting(reporting) })
	f.stopReports = func() {
		cancel()
		reporter.Wait()
	}
	return f, nil
}

func (f *standbyJob) close(ctx context.Context) {
	f.stopReports()
	if f.active.Load() {
		brief, cancel := context.WithTimeout(context.WithoutCancel(ctx), standby.TakeoverAfter/2)
		_ = f.send(brief, standby.Release, keyspace.Position{}) // otherwise the next follower waits a moment
		cancel()
	}
	f.cluster.Close()
}

// request returns a request of this follower.
func (f *standbyJob) request(action standby.Action, at keyspace.Position) standby.Request {
	req := f.identity
	req.Action, req.Position, req.Problem = action, at, *f.problem.Load()
	if f.source != nil {
		if current := f.source.currentAt.Load(); current != nil {
			req.CurrentAgo = max(time.Since(*current), 1)
		}
	}
	return req
}

func (f *standbyJob) send(ctx context.Context, action standby.Action, at keyspace.Position) error {
	_, err := f.cluster.ChangeRole(ctx, f.request(action, at))
	return err
}

// confirm returns nil if no other follower had taken over when it was called.
func (f *standbyJob) confirm(ctx context.Context) error {
	return f.send(ctx, standby.Report, keyspace.Position{})
}

func (f *standbyJob) keepReporting(ctx context.Context) {
	for env.Real().Sleep(ctx, standby.ReportInterval) == nil {
		if f.active.Load() {
			_ = f.confirm(ctx) // the next request of a step meets the same error
		}
	}
}

// withAdvice returns the text of an error for a report, or "" for nil.
func withAdvice(err error) (text string) {
	if err != nil {
		text = err.Error()
	}
	if advised, ok := errors.AsType[interface {
		error
		Advice() string
	}](err); ok && advised.Advice() != "" {
		text += "; try: " + advised.Advice()
	}
	return text
}

// setProblem takes the result of an attempt, and tells the user if that differs from the last one.
func (f *standbyJob) setProblem(err error) {
	text := withAdvice(err)
	switch last := *f.problem.Swap(&text); {
	case text == last:
	case text == "":
		f.notef("following again")
	case errors.Is(err, errPromoted) || errors.Is(err, errInUse):
		f.notef("the cluster serves applications, so there is nothing to follow until it is demoted and reloaded")
	default:
		f.notef("not following for now: %s", text)
	}
}

// advance does the next piece of work, and reports whether there was any.
func (f *standbyJob) advance(ctx context.Context) (bool, error) {
	catalog, err := f.cluster.ReadCatalog(ctx)
	if err != nil {
		return false, err
	}

	state := &catalog.Standby
	f.active.Store(state.Follower == f.identity.Follower)
	if f.Wait && !state.Follows() {
		f.checkOtherSite(ctx, state)
	}

	switch {
	case !state.Follows() && !state.Reload:
		err = f.enlist(ctx, catalog)
		return err == nil, err
	case state.Role == keyspace.Promoting && !state.Next.IsSet():
		f.enlisted = true
		f.observeNewest(ctx, state.Reached)
		return false, standby.ErrPromoting
	case !f.active.Load():
		err = f.acquire(ctx)
		return err == nil, err
	}

	s, err := f.plan(ctx, catalog)
	if s == nil {
		return false, err
	}
	if state.Source.Number != s.catalog.Standby.Promotion.Number { // a scheduler of an earlier release has dropped it
		s.sameCatalog = false
	}

	err = f.take(ctx, s)
	switch {
	case isDamage(err) && state.Next.Load:
		err = f.loadNewest(ctx, state)
	case !s.to.Load && !state.Next.IsSet() && f.source.avoidDamage(err):
		return f.advance(ctx)
	}
	return err == nil, err
}

func (f *standbyJob) acquire(ctx context.Context) error {
	err := f.send(ctx, standby.Acquire, keyspace.Position{})
	waits := errors.Is(err, standby.ErrOccupied) || errors.Is(err, standby.ErrPromoting)
	f.enlisted = f.enlisted || err == nil || waits
	if err == nil {
		f.acquiredAt, f.mirrored = time.Now(), false
		f.active.Store(true)
	}
	return err
}

// plan returns the next step, or nil.
func (f *standbyJob) plan(ctx context.Context, catalog *keyspace.Catalog) (*step, error) {
	state := &catalog.Standby
	if state.Source.Paired != catalog.Access.Pair.On { // an idle source would never send its tokens again
		f.mirrored = false
	}

	switch {
	case state.Reload:
		return f.source.newestLoad(ctx, state, f.cluster.Scheduler.ClusterID(), state.ReloadAfter)
	case !state.Next.IsSet():
		return f.source.stepAfter(ctx, state.Reached, false)
	}

	s, err := f.source.openStep(ctx, state.Reached, state.Next)
	switch {
	case isDamage(err) && state.Next.Load:
		return f.source.newestLoad(ctx, state, f.cluster.Scheduler.ClusterID(), state.Next.At)
	case isDamage(err):
		return nil, problem.NotMet("the file from another copy, or flotilla standby reload", "the standby has only a part of a layer, and %v", err)
	}
	return s, err
}

// loadNewest replaces an open load whose files are gone. That load has left no state worth keeping.
func (f *standbyJob) loadNewest(ctx context.Context, state *keyspace.Standby) error {
	s, err := f.source.newestLoad(ctx, state, f.cluster.Scheduler.ClusterID(), state.Next.At)
	if err != nil {
		return err
	}
	return f.take(ctx, s)
}

// enlist makes an unused cluster a standby. It looks for keys before it demotes the cluster, so that a
// command with the wrong cluster stops no application, and again afterwards, so that it misses none.
func (f *standbyJob) enlist(ctx context.Context, catalog *keyspace.Catalog) error {
	state := &catalog.Standby
	serves := state.Role == keyspace.Serving
	f.cannotLoad = nil
	switch {
	case serves && state.Reached.IsSet():
		return errPromoted
	case serves && (state.Since != 0 || f.foundUsed):
		return errInUse
	}

	used, err := f.isUsed(ctx, catalog)
	switch {
	case err != nil:
		return err
	case used && serves:
		f.foundUsed = true
		return errInUse
	case used && (state.Yielded || state.Successor.Number != 0):
		return problem.Because(ErrNotEmpty, "flotilla status, and then flotilla standby reload to replace them",
			"the other site was promoted, so this cluster is demoted, and keeps its keys")
	case used:
		return problem.Because(ErrNotEmpty, "flotilla standby reload to replace them, or flotilla standby resume to serve them",
			"the demoted cluster has keys or keyspaces of its own")
	case !serves:
		_, err := f.cluster.ChangeRole(ctx, standby.Request{Action: standby.Reload, Empty: true})
		return err
	}

	load, err := f.source.newestLoad(ctx, state, f.cluster.Scheduler.ClusterID(), 0)

	// Two new clusters may each have a service that follows the other. The first to be used is the source.
	if err == nil && f.Wait && isUnusedSource(load) {
		err = errSourceUnused
	}
	if f.cannotLoad = err; err != nil {
		return err
	}
	return stopServing(ctx, f.cluster)
}

func isUnusedSource(load *step) bool {
	changes := load.last.ChainChanges
	return load.full.Keys == 0 && (changes == nil || *changes == 0) && !hasOwnKeyspaces(load.catalog)
}

func hasOwnKeyspaces(c *keyspace.Catalog) bool {
	return slices.ContainsFunc(c.Keyspaces, func(k keyspace.Keyspace) bool {
		return k.ID != keyspace.DefaultID && k.State != keyspace.Tombstone
	})
}

// isUsed reports whether a cluster has keys, or a keyspace that somebody has created.
func (f *standbyJob) isUsed(ctx context.Context, catalog *keyspace.Catalog) (bool, error) {
	if f.cluster.Kind == kind.Raw {
		return true, problem.Because(ErrWrongKind, "a new cluster", "the cluster holds raw keys, and a standby is transactional")
	}
	if hasOwnKeyspaces(catalog) {
		return true, nil
	}

	empty, err := f.cluster.AreEmpty(ctx, area.OfCluster(catalog, true))
	if remote.ReasonOf(err) != "" {
		return true, problem.Denied("an administrator's certificate", "only an administrator can make a cluster a standby: %v", err)
	}
	if err != nil {
		return true, fmt.Errorf("look for keys in the cluster: %w", err)
	}
	return !empty, nil
}
