package txn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Prewrite locks the keys of the request. For OnePhase it commits them instead, and returns the
// commit time; for Async it returns the smallest commit time that these keys allow. It returns 0
// if the transaction must go on in two phases. It fails with KeyErrors, TooOld or a store error.
//
// It checks all keys before it locks any. A request that exceeds one write is written in pieces,
// so a store error, or a transaction that comes between two pieces, may leave some keys locked.
//
// Small prewrites in a batch pass [Group.Prewrite] instead, so a new check belongs in both methods,
// or in checkPrewrite, which both call.
func (kv *KV) Prewrite(ctx context.Context, ref region.Ref, p percolator.Prewrite) (commit uint64, err error) {
	if err := kv.checkPrewrite(&p); err != nil {
		return 0, err
	}
	if err := kv.times.check(ctx, latest(&p)); err != nil {
		return 0, err
	}

	commit, err = kv.prewriteChecked(ctx, ref, p)
	if met, ok := errors.AsType[*metDeletion](err); ok {
		return 0, kv.abort(ctx, ref, &p, met)
	}
	return commit, err
}

// prewriteChecked serves a checked request, in one write if it can.
func (kv *KV) prewriteChecked(ctx context.Context, ref region.Ref, p percolator.Prewrite) (commit uint64, err error) {
	if kv.mutationsFit(&p, p.Mutations) {
		if commit, err := kv.prewriteAtOnce(ctx, ref, p); !tooLarge(err) || indivisible(&p) {
			return commit, err
		}
	}
	return kv.prewriteInPieces(ctx, ref, p)
}

// prewriteAtOnce serves a checked request in one write.
func (kv *KV) prewriteAtOnce(ctx context.Context, ref region.Ref, p percolator.Prewrite) (commit uint64, err error) {
	c := kv.newPrewrite(p)
	for {
		err := kv.execute(ctx, ref, &c.command)
		if err == nil {
			return c.Commit, nil
		}
		if err != errUnsettled {
			return 0, err
		}
		if err := c.awaitCalculation(ctx); err != nil {
			return 0, err
		}
	}
}

// prewriteInPieces serves a checked request that is too large for one write. One phase needs one
// write, so it falls back. A failure may leave locks, which end like those in other regions.
func (kv *KV) prewriteInPieces(ctx context.Context, ref region.Ref, p percolator.Prewrite) (commit uint64, err error) {
	if p.Protocol == percolator.OnePhase {
		p.Protocol = percolator.TwoPhase
	}
	// An async commit has committed with its last lock. So keys that get no lock are checked only
	// before the first, and their errors do not count if an earlier copy has written all locks.
	var checks []percolator.Mutation
	p.Mutations, checks = separateChecks(p.Mutations)
	_, failed := kv.rehearsePrewrite(ctx, ref, p, checks)
	writes, err := kv.rehearsePrewrite(ctx, ref, p, p.Mutations)
	if err != nil || writes && failed != nil {
		return 0, cmp.Or(err, failed)
	}
	fits := func(some []percolator.Mutation) bool { return kv.mutationsFit(&p, some) }
	err = inPieces(p.Mutations, primaryIndex(&p), fits, func(some []percolator.Mutation) error {
		p.Mutations = some
		least, err := kv.prewriteAtOnce(ctx, ref, p)
		if commit = max(commit, least); err == nil && least == 0 {
			p.Protocol = percolator.TwoPhase
		}
		return err
	})
	if err != nil || p.Protocol == percolator.TwoPhase {
		return 0, err
	}
	return commit, nil
}

// separateChecks takes out the mutations that lock nothing, unless no other would be left.
func separateChecks(all []percolator.Mutation) (rest, checks []percolator.Mutation) {
	isCheck := func(m percolator.Mutation) bool { return m.Op == percolator.CheckNotExists }
	locks := func(m percolator.Mutation) bool { return !isCheck(m) }
	if !slices.ContainsFunc(all, isCheck) || !slices.ContainsFunc(all, locks) {
		return all, nil
	}
	return slices.DeleteFunc(slices.Clone(all), isCheck), slices.DeleteFunc(slices.Clone(all), locks)
}

// rehearsePrewrite decides some mutations of a prewrite without writing, and reports whether any
// of them would write.
func (kv *KV) rehearsePrewrite(ctx context.Context, ref region.Ref, p percolator.Prewrite, all []percolator.Mutation) (writes bool, err error) {
	if len(all) == 0 {
		return false, nil
	}
	p.Protocol = percolator.TwoPhase // which calculates no commit time
	fits := func(some []percolator.Mutation) bool { return kv.mutationsFit(&p, some) }
	err = inPieces(all, noPrimary, fits, func(some []percolator.Mutation) error {
		p.Mutations = some
		pieceWrites, err := kv.rehearse(ctx, ref, &kv.newPrewrite(p).command)
		writes = writes || pieceWrites
		return err
	})
	return writes, err
}

// primaryIndex returns the index of the primary key among sorted mutations, or noPrimary.
func primaryIndex(p *percolator.Prewrite) int {
	i, found := slices.BinarySearchFunc(p.Mutations, p.Primary, func(m percolator.Mutation, key []byte) int { return bytes.Compare(m.Key, key) })
	if !found {
		return noPrimary
	}
	return i
}

// prewrite is the command of a checked Prewrite.
type prewrite struct {
	command
	kv      *KV
	request percolator.Prewrite // its mutations are in the order of the keys

	waits    int // pauses so far
	confirms int // those for a timestamp that confirms a commit time
}

func (kv *KV) newPrewrite(p percolator.Prewrite) *prewrite {
	c := &prewrite{kv: kv, request: p}
	c.keys, c.decide = make([]percolator.Key, len(p.Mutations)), c.plan
	if kv.steps.Prewrite != nil {
		c.decide = c.keyByKey
	}
	for i := range p.Mutations {
		c.keys[i] = percolator.KeyOf(p.Mutations[i].Key)
	}
	return c
}

// latest returns the largest timestamp that a request could make a commit time follow.
func latest(p *percolator.Prewrite) uint64 {
	if p.Protocol == percolator.TwoPhase || p.MinCommit == 0 {
		return max(p.Start, p.ForUpdate)
	}
	return max(p.Start, p.ForUpdate, p.MinCommit-1) // clients send a timestamp plus one
}

func (c *prewrite) plan(d *draft) error {
	if slices.ContainsFunc(c.request.Mutations, func(m percolator.Mutation) bool { return m.Op.NeedsAbsence() }) {
		c.kv.maxTS.raise(d.view.Region(), max(c.request.Start, c.request.ForUpdate)) // an existence check is a read
	}
	if d.reader.Quiet == nil { // the first prewrite of the draft
		d.settled = c.kv.settler.settled(d.view.Region(), d.view.Term())
		d.reader.Quiet = d.quiet
	}
	plan, err := c.request.Plan(d.reader, c.keys)

	// A repeated request that finds its own records keeps its response, whatever is being deleted.
	if _, blocked := err.(percolator.KeyErrors); blocked || err == nil && !plan.Done() {
		if met := c.checkDeletions(d); met != nil {
			return met
		}
	}

	switch {
	case err != nil:
		return cmp.Or(c.checkExisting(d, err), err)
	case plan.Protocol == percolator.TwoPhase:
		c.Commit = 0
	case plan.Done():
		c.Commit = plan.Least
	default:
		if c.Commit, err = c.calculate(d, plan.Least); err != nil {
			return err
		}
	}
	c.kv.setDeadlines(c.request.Mutations)
	plan.Write(&d.writes, c.Commit)
	return nil
}

// settleMargin covers commit times that an earlier leader has calculated ahead of the scheduler.
const settleMargin = 2 * mostLift

// quiet implements mvcc.Reader.Quiet.
func (d *draft) quiet(key []byte, start uint64) bool {
	return d.settled != 0 && start > d.settled && start-d.settled > settleMargin && d.recent.before(key, start)
}

// errUnsettled means that a prewrite must wait for a timestamp, and try again.
var errUnsettled = fmt.Errorf("max_ts is not settled: %w", ErrApart)

// calculate returns a commit time above every read that the region has served, or 0 if
// the transaction must fall back. From now on, later reads of the keys wait for the write.
func (c *prewrite) calculate(d *draft, least uint64) (uint64, error) {
	kv, most := c.kv, c.request.MaxCommit
	if d.settled == 0 {
		return 0, c.waitOrFallBack()
	}
	c.flight = kv.flights.begin(d.view.Region(), c.keys, least)
	commit := c.flight.commit
	switch {
	case most != 0 && commit > most:
	case commit <= latest(&c.request)+mostLift || kv.settler.reached(commit-mostLift):
		return commit, nil
	case most == 0 || c.confirms < confirmTries && c.waits < settleTries:
		c.confirms++
		c.endFlight()
		return 0, errUnsettled
	}
	c.endFlight()
	return 0, nil
}

// waitOrFallBack returns errUnsettled if the prewrite should wait for the scheduler, and nil if it
// should fall back. The first prewrite that has waited in vain sets late, which spares the others.
func (c *prewrite) waitOrFallBack() error {
	late := &c.kv.settler.late
	if c.request.MaxCommit == 0 || c.waits < settleTries && !late.Load() {
		return errUnsettled
	}
	late.Store(true)
	return nil
}

// The store's clock may have let a read of the future pass (see times). A commit that followed it
// in the same keyspace would be invisible to its own client. So a commit time is at most mostLift
// after a timestamp that the scheduler has allocated. A slow request waits confirmTries times for a
// newer one. The change feed relies on this bound, as maxClockLead.
const (
	mostLift     = 50 * base.Millisecond
	confirmTries = 3
)

// A prewrite that waits for a timestamp tries again after settlePause, which doubles, up to
// settleTries times: one second in all.
const (
	settlePause = time.Millisecond
	settleTries = 10
)

// A prewrite that cannot fall back keeps waiting for a confirmation. Its pauses stay far below
// mostLift, because reads outdate each timestamp within that time. They also add up to one second.
const (
	confirmPause  = 5 * time.Millisecond
	confirmPauses = 200
)

// nextPause returns false if the prewrite has waited long enough.
func (c *prewrite) nextPause() (time.Duration, bool) {
	c.waits++
	if c.request.MaxCommit == 0 && c.confirms > 0 {
		return min(time.Duration(c.waits)*settlePause, confirmPause), c.waits <= confirmPauses
	}
	return settlePause << (c.waits - 1), c.waits <= settleTries
}

func (c *prewrite) awaitCalculation(ctx context.Context) error {
	if pause, ok := c.nextPause(); ok {
		defer phase.From(ctx).Enter(phase.Scheduler).Resume()
		return c.kv.env.Sleep(ctx, pause)
	}
	return &region.Busy{Reason: "cannot get a timestamp from the scheduler to calculate the commit time"}
}

// checkPrewrite checks a request, except for its times, and sorts its mutations.
func (kv *KV) checkPrewrite(p *percolator.Prewrite) error {
	if err := checkStart(p.Start); err != nil {
		return err
	}
	if err := request.CheckPromotion(kv.catalog(), p.Start); err != nil {
		return err
	}
	if p.ForUpdate == percolator.Newest {
		return request.Invalidf("%d is not the for_update_ts of a transaction", p.ForUpdate)
	}
	if p.Protocol != percolator.TwoPhase && len(p.Mutations) == 0 {
		return request.Invalidf("a prewrite without mutations has no commit time")
	}
	if err := kv.limits.CheckKey(p.Primary); err != nil {
		return request.Invalidf("primary lock: %v", err)
	}
	if err := kv.limits.CheckKeys(p.Secondaries); err != nil {
		return request.Invalidf("secondaries: %v", err)
	}
	for i := range p.Mutations {
		m := &p.Mutations[i]
		if m.Op > percolator.LockNotExists {
			return request.Invalidf("unknown mutation %d", m.Op)
		}
		if err := cmp.Or(kv.limits.CheckValue(m.Value), kv.limits.CheckKey(m.Key), checkDeadline(m)); err != nil {
			return err
		}
	}
	if err := kv.checkPrewriteSize(p); err != nil {
		return err
	}
	byKey := func(a, b percolator.Mutation) int { return bytes.Compare(a.Key, b.Key) }
	if !slices.IsSortedFunc(p.Mutations, byKey) {
		p.Mutations = slices.SortedFunc(slices.Values(p.Mutations), byKey)
	}
	for i := 1; i < len(p.Mutations); i++ {
		if bytes.Equal(p.Mutations[i].Key, p.Mutations[i-1].Key) {
			return request.Invalidf("a key occurs more than once")
		}
	}
	return nil
}

// primaryCopyBytes limits the copies of the primary key in the locks of one request. It admits
// the longest primary key with the 32,768 keys that client-java sends at once.
const primaryCopyBytes = 256 << 20

func checkPrimaryCopies(locks int, primary []byte) error {
	if locks > primaryCopyBytes/len(primary) {
		return request.Invalidf("%d copies of a primary key of %d bytes are larger than %d: send fewer keys at once",
			locks, len(primary), primaryCopyBytes)
	}
	return nil
}

func (kv *KV) checkPrewriteSize(p *percolator.Prewrite) error {
	size, primaryLock := 0, 0
	for _, other := range p.Secondaries {
		primaryLock += len(other)
	}
	for i := range p.Mutations {
		m := &p.Mutations[i]
		size += len(m.Key) + len(m.Value)
		if len(p.Secondaries) > 0 && bytes.Equal(m.Key, p.Primary) {
			primaryLock += len(m.Key) + len(m.Value)
		}
	}
	switch most := kv.limits.BatchBytes; {
	case size > most:
		return request.Invalidf("prewrite of %d bytes is larger than %d", size, most)
	case primaryLock > most:
		return request.Invalidf("primary lock of %d bytes with its secondaries is larger than %d: commit in two phases", primaryLock, most)
	case indivisible(p) && !kv.mutationsFit(p, p.Mutations):
		return request.Invalidf("one-phase commit of %d keys is larger than %d: commit in two phases", len(p.Mutations), kv.limits.WriteKeys/rowsOfKey)
	}
	return checkPrimaryCopies(len(p.Mutations), p.Primary)
}
