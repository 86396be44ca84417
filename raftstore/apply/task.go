package apply

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/engine"
)

// Reply receives the result of a write, once: nil if it was applied. Answer must not block.
type Reply interface{ Answer(error) }

// AdminReply is a Reply that also receives the response of an administrative command.
// On success AnswerAdmin is called instead of Answer. The response is nil if the
// command has none.
type AdminReply interface {
	Reply
	AnswerAdmin(*raft_cmdpb.AdminResponse)
}

// AnswerAdmin reports to r that its command was applied, with the response if r is an AdminReply.
func AnswerAdmin(r Reply, made *raft_cmdpb.AdminResponse) {
	if admin, ok := r.(AdminReply); ok {
		admin.AnswerAdmin(made)
		return
	}
	r.Answer(nil)
}

// Waiter holds the replies for the entry at Index: one for each command, nil if no caller waits.
type Waiter struct {
	Index   uint64
	Replies []Reply
}

// Task is a unit of work for an apply worker. A region's tasks run in log order.
//
//sumtype:decl
type Task interface {
	RegionID() uint64
	applyTask()
}

// Open registers a region's applier with its worker.
type Open struct{ Applier *Applier }

// Entries are committed entries of one region, each given once and in order;
// Waiters are sorted by index and may be fewer.
type Entries struct {
	Region  uint64
	Entries []*eraftpb.Entry
	Waiters []Waiter

	// CanWait lets the store delay the entries until its next tick, or until the region's next
	// task that cannot wait.
	CanWait bool
}

// Hurry ends the delay of a region's entries. It has no other effect.
type Hurry struct{ Region uint64 }

func (*Open) applyTask()    {}
func (*Entries) applyTask() {}
func (*Hurry) applyTask()   {}

// RegionID implements Task.
func (t *Hurry) RegionID() uint64 { return t.Region }

// RegionID implements Task.
func (t *Open) RegionID() uint64 { return t.Applier.region.Id }

// RegionID implements Task.
func (t *Entries) RegionID() uint64 { return t.Region }

// Abort answers all proposals of these entries with err.
func (t *Entries) Abort(err error) {
	for _, a := range t.Waiters {
		answerAll(a.Replies, err)
	}
	t.Waiters = nil
}

func answerAll(replies []Reply, err error) {
	for _, r := range replies {
		if r != nil {
			r.Answer(err)
		}
	}
}

// Result reports that a region's entries up to Index, of Term, are in the engine as of Sequence.
type Result struct {
	Region      uint64
	Index, Term uint64
	Sequence    uint64
	Written     Written
	Changes     []Change
}

// Written counts the writes of clients to a region. A row that is written again counts
// again. Locks do not count: each commit puts and deletes one, so a region does not
// grow by them.
type Written struct {
	Bytes   uint64 // keys and values
	Keys    uint64 // put
	Deletes uint64 // keys deleted
	Ranges  uint64 // ranges deleted
}

func (w *Written) count(op *operation) {
	if op.cf == engine.Lock {
		return
	}
	switch op.kind {
	case opPut:
		w.Keys++
		w.Bytes += uint64(len(op.key) + len(op.arg))
	case opDelete:
		w.Deletes++
		w.Bytes += uint64(len(op.key))
	case opDeleteRange:
		w.Ranges++
	}
}

// Add adds o to w.
func (w *Written) Add(o Written) {
	w.Bytes += o.Bytes
	w.Keys += o.Keys
	w.Deletes += o.Deletes
	w.Ranges += o.Ranges
}

// Change is an effect of an entry other than on rows.
//
//sumtype:decl
type Change interface{ applyChange() }

// Compacted reports that no replica needs the log up to Index any more.
type Compacted struct{ Index uint64 }

// ConfChanged reports a membership change. Change is for Raft to apply, and Region is
// the new descriptor.
type ConfChanged struct {
	Region *metapb.Region
	Change *eraftpb.ConfChangeV2
}

func (*Compacted) applyChange()   {}
func (*ConfChanged) applyChange() {}
