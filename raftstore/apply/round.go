package apply

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A batch is written at these limits. Larger batches gain nothing and delay the first reply.
const (
	fullOps   = 4096
	fullBytes = 4 << 20
)

// stateBytes is room for one region's apply state in a batch.
const stateBytes = 128

// Counters are the totals of a Round since its creation.
type Counters struct {
	Entries  uint64
	Commands uint64
	Ops      uint64
	Batches  uint64
	Bytes    uint64
	Refused  uint64 // commands made for another epoch
}

// Round applies the entries of many regions through shared batches. It belongs
// to one apply worker.
type Round struct {
	engine   engine.Engine
	maxOps   int
	maxBytes int

	batch   engine.Batch
	touched []*Applier // whose index the batch must carry, in the order of their entries
	answers []answer   // owed once the batch is written

	before rowsBefore

	progress progress
	applied  func(Result)

	Store    uint64 // this store's id
	Worker   uint32 // distinguishes the progress rows of a store's rounds
	Counters Counters
	MayShare func() bool         // reports whether progress rows may be written; nil means yes
	OnBatch  func(*engine.Batch) // for traces; may be nil
	OnHash   func(Hashing)       // receives and owns the views to hash; may be nil

	// OnFloor receives a region's raised floor before the engine shows any effect of the
	// entry or snapshot that raises it. May be nil.
	OnFloor func(region, floor uint64)

	// OnResetTime is like OnFloor, for the reset time.
	OnResetTime func(region, time uint64)

	// OnDeletion receives the keys in [from, to) that a command with a reset time deletes, before
	// the engine shows that. For a snapshot it receives the whole region, before the install is
	// complete. The bounds are valid during the call. May be nil.
	OnDeletion func(from, to []byte, time uint64)

	// OnDamage receives the error of a row that a conditional delete cannot read. May be nil.
	OnDamage func(region uint64, err error)
}

type answer struct {
	reply    Reply
	err      error
	response *raft_cmdpb.AdminResponse // of an administrative command, if it has one
}

func (a *answer) give() {
	if a.err != nil {
		a.reply.Answer(a.err)
		return
	}
	AnswerAdmin(a.reply, a.response)
}

// NewRound returns a round that writes to e. After each batch, the round calls applied
// for every region in it, and then answers the proposals.
func NewRound(e engine.Engine, applied func(Result)) *Round {
	limits := e.Limits()
	return &Round{engine: e, applied: applied, maxOps: min(fullOps, limits.BatchOps), maxBytes: min(fullBytes, limits.BatchBytes)}
}

// Fits reports whether an entry of the given size and number of operations always fits
// one engine batch, together with its region's state.
func Fits(l engine.Limits, entryBytes, entryOps int) bool {
	return entryBytes+stateBytes <= l.BatchBytes && entryOps+1 <= l.BatchOps
}

// Apply applies the entries of one task. After an error the round is unusable, and the
// caller must call Abort. If a.Awaits is not nil afterwards, t holds the remaining
// entries and must be applied again later.
func (r *Round) Apply(a *Applier, t *Entries) error {
	askers := t.Waiters
	for i, e := range t.Entries {
		var replies []Reply
		left := askers
		if len(askers) > 0 && askers[0].Index == e.Index {
			replies, askers = askers[0].Replies, askers[1:]
		}
		if owed, err := r.apply(a, e, replies); err != nil {
			undetermined := &region.Undetermined{Region: a.region.Id, Why: "the store failed"}
			answerAll(replies[min(owed, len(replies)):], undetermined)
			(&Entries{Entries: t.Entries[i+1:], Waiters: askers}).Abort(undetermined)
			return errors.Wrapf(err, "region %d: apply entry %d/%d", a.region.Id, e.Term, e.Index)
		}
		if a.awaits != nil {
			t.Entries, t.Waiters = t.Entries[i:], left
			return nil
		}
	}
	return nil
}

// apply stages one entry. After an error, owed is the number of its replies that are
// already queued.
func (r *Round) apply(a *Applier, e *eraftpb.Entry, replies []Reply) (owed int, err error) {
	a.check(e)
	r.Counters.Entries++
	if e.EntryType != eraftpb.EntryType_EntryNormal {
		o, err := r.confChange(a, e)
		return 0, r.conclude(a, e, replies, o, err)
	}
	if len(e.Data) == 0 { // a new leader's first entry
		return 0, r.conclude(a, e, replies, outcome{}, nil)
	}
	decoded, err := decodeEntry(e.Data)
	if err != nil {
		return 0, err
	}
	if decoded.admin != nil {
		o, err := r.admin(a, e, decoded.admin)
		if err == nil && a.awaits != nil {
			return 0, nil
		}
		return 0, r.conclude(a, e, replies, o, err)
	}
	if err := r.makeRoom(decoded.ops, len(e.Data)); err != nil {
		return 0, err
	}
	if owed, err = r.writes(a, &decoded, replies); err != nil {
		return owed, err
	}
	r.advance(a, e)
	return owed, nil
}

// conclude finishes an entry that has at most one reply.
func (r *Round) conclude(a *Applier, e *eraftpb.Entry, replies []Reply, o outcome, err error) error {
	if err != nil {
		return err
	}
	r.advance(a, e)
	if len(replies) > 0 && replies[0] != nil {
		r.answers = append(r.answers, answer{reply: replies[0], err: o.refused, response: o.response})
	}
	return nil
}

// writes stages every command of the entry.
func (r *Round) writes(a *Applier, e *entry, replies []Reply) (owed int, err error) {
	for i := range e.commands {
		c, err := e.next()
		if err != nil {
			return i, err
		}
		r.Counters.Commands++
		refused := a.epochError(c.version)
		if refused != nil {
			r.Counters.Refused++
		} else if err := r.command(a, &c); err != nil {
			return i, err
		}
		r.owe(replies, i, refused)
	}
	return e.commands, e.end()
}

func (r *Round) command(a *Applier, c *command) error {
	defer r.before.close()
	for {
		op, ok, err := c.next()
		if err != nil || !ok {
			return err
		}
		r.Counters.Ops++
		a.written.count(&op)
		switch op.kind {
		case opPut:
			r.batch.Put(op.cf, op.key, op.arg)
		case opDelete:
			r.batch.Delete(op.cf, op.key)
		case opDeleteRange:
			err = r.deleteRange(a, op)
		case opDeleteUnchanged:
			err = r.deleteUnchanged(a, op)
		case opFloor:
			r.raiseFloor(a, op.time)
		case opResetTime:
			if err := r.reportDeletions(a, *c, op.time); err != nil {
				return err
			}
			err = r.writeResetTime(a, op.time)
		}
		if err != nil {
			return err
		}
	}
}

// deleteRange runs at once, after everything staged before it.
func (r *Round) deleteRange(a *Applier, op operation) error {
	r.before.close()
	if err := r.Write(); err != nil {
		return err
	}
	to := op.arg
	if len(to) == 0 {
		to = a.region.EndKey
	}
	if len(to) == 0 {
		to = nil
	}
	_, err := r.engine.DeleteRange(op.cf, op.key, to)
	return errors.Wrap(err, "delete range")
}

// raiseFloor raises the region's floor, if it is lower. The current batch will record that.
func (r *Round) raiseFloor(a *Applier, floor uint64) {
	if floor <= a.floor {
		return
	}
	a.floor, a.stateChanged = floor, true
	if r.OnFloor != nil {
		r.OnFloor(a.region.Id, floor)
	}
}

// raiseResetTime is like raiseFloor, for the reset time.
func (r *Round) raiseResetTime(a *Applier, time uint64) {
	if time <= a.reset {
		return
	}
	a.reset, a.stateChanged = time, true
	if r.OnResetTime != nil {
		r.OnResetTime(a.region.Id, time)
	}
}

// writeResetTime raises the reset time and writes the apply state at once, still with the index of
// the previous entry. The ranges that follow are in no batch, and a store that restarts after a
// crash must not show their deletion with the old reset time.
func (r *Round) writeResetTime(a *Applier, time uint64) error {
	if err := r.Write(); err != nil {
		return err
	}
	r.raiseResetTime(a, time)
	if err := a.recordState(&r.batch); err != nil {
		return err
	}
	_, err := r.flush()
	return err
}

// advance moves the applier past e; the current batch will record that.
func (r *Round) advance(a *Applier, e *eraftpb.Entry) {
	a.stateChanged = a.stateChanged || e.Term != a.term || !OnlyWrites(e)
	a.index, a.term = e.Index, e.Term
	if !a.touched {
		a.touched = true
		r.touched = append(r.touched, a)
	}
}

// owe queues the i-th reply until the batch is written.
func (r *Round) owe(replies []Reply, i int, err error) {
	if i < len(replies) && replies[i] != nil {
		r.answers = append(r.answers, answer{reply: replies[i], err: err})
	}
}

// makeRoom writes the staged batch if an entry of the given size would not fit.
func (r *Round) makeRoom(ops, bytes int) error {
	regions := len(r.touched) + 1
	if r.batch.Len() > 0 && (r.batch.Len()+ops+regions > r.maxOps || r.batch.Bytes()+bytes+regions*stateBytes > r.maxBytes) {
		return r.Write()
	}
	return nil
}

// Write writes the staged batch, with the index of every region in it, reports how far
// the regions are applied, and then answers the proposals: a client that reads after
// its answer must find its write applied. It must be called at the end of a round.
func (r *Round) Write() error {
	if len(r.touched) == 0 {
		return nil
	}
	if err := r.stageIndexes(); err != nil {
		return err
	}
	if r.OnBatch != nil {
		r.OnBatch(&r.batch)
	}
	sequence, err := r.engine.Write(&r.batch)
	if err != nil {
		return errors.Wrap(err, "write engine batch")
	}
	r.Counters.Batches++
	r.Counters.Bytes += uint64(r.batch.Bytes())
	r.batch.Reset()
	r.before.forgetBatch()
	for _, a := range r.touched {
		r.applied(Result{Region: a.region.Id, Index: a.index, Term: a.term, Sequence: sequence, Written: a.written, Changes: a.changes})
		a.touched, a.written, a.changes = false, Written{}, nil
	}
	clear(r.touched)
	r.touched = r.touched[:0]
	for i := range r.answers {
		r.answers[i].give()
	}
	clear(r.answers)
	r.answers = r.answers[:0]
	if r.progress.full() {
		return r.Checkpoint()
	}
	return nil
}

// Abort fails the proposals whose entries are staged but not written. The round is
// unusable afterwards.
func (r *Round) Abort(err error) {
	for _, o := range r.answers {
		o.reply.Answer(err)
	}
	r.answers = nil
}
