package peer

import "encoding/binary"

// reads are the reads that go through Raft: first waiting for a round, then for
// a quorum to confirm it, then for the engine to have caught up with it.
type reads struct {
	sleeping []ReadReply // came while the group sleeps
	waiting  []ReadReply
	asked    []readRound
	applied  []readRound // confirmed; waiting for the engine
	last     uint64      // number of the last round
}

type readRound struct {
	number  uint64
	index   uint64
	replies []ReadReply
}

// add queues a read. asleep is true at a hibernating leader.
func (r *reads) add(m *Read, asleep bool) {
	switch {
	case m.Index != 0:
		r.applied = append(r.applied, readRound{index: m.Index, replies: []ReadReply{m.Reply}})
	case asleep && !m.Insist:
		r.sleeping = append(r.sleeping, m.Reply)
	default:
		r.waiting = append(r.waiting, m.Reply)
	}
}

// any reports whether there are reads that are not answered.
func (r *reads) any() bool {
	return len(r.sleeping)+len(r.waiting)+len(r.asked)+len(r.applied) > 0
}

// begin makes a round of all waiting reads; ctx names it in Raft.
func (r *reads) begin() (ctx []byte) {
	r.last++
	r.asked = append(r.asked, readRound{number: r.last, replies: r.waiting})
	r.waiting = nil
	return binary.BigEndian.AppendUint64(nil, r.last)
}

// onConfirmed records the index a round must see.
func (r *reads) onConfirmed(ctx []byte, index uint64) {
	if len(ctx) != 8 {
		return // not ours
	}
	number := binary.BigEndian.Uint64(ctx)
	for i, round := range r.asked {
		if round.number == number {
			round.index = index
			r.applied = append(r.applied, round)
			r.asked = append(r.asked[:i], r.asked[i+1:]...)
			return
		}
	}
}

// ready removes and returns the reads whose index has been applied.
func (r *reads) ready(applied uint64) (replies []ReadReply) {
	kept := r.applied[:0]
	for _, round := range r.applied {
		if round.index <= applied {
			replies = append(replies, round.replies...)
		} else {
			kept = append(kept, round)
		}
	}
	clear(r.applied[len(kept):])
	r.applied = kept
	return replies
}

// refuse answers all reads with err.
func (r *reads) refuse(err error) {
	for _, round := range append(r.asked, r.applied...) {
		for _, reply := range round.replies {
			reply.AnswerRead(nil, err)
		}
	}
	for _, reply := range append(r.sleeping, r.waiting...) {
		reply.AnswerRead(nil, err)
	}
	*r = reads{last: r.last}
}
