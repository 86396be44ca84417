package etcdstore

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
)

// answerTimeout is how long reads wait for the sequencer before they take a round. A link may be
// congested, or about to be found silent.
const answerTimeout = 250 * time.Millisecond

// questions asks a sequencer on behalf of a subscription's reads. One question is open at a time, and
// the reads that arrive meanwhile share the next.
type questions struct {
	mu             sync.Mutex
	number         uint64   // of the last question
	asked, waiting *barrier // may be nil
	timeout        *time.Timer
	late           bool // the last question is open, and its reads have given up
}

// ask returns the barrier of a question that is sent after the call, or nil if none will be.
func (sub *subscription) ask() *barrier {
	q := &sub.questions
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.late || sub.ctx.Err() != nil {
		return nil
	}
	if q.waiting == nil {
		q.waiting = newBarrier()
	}

	b := q.waiting
	if q.asked == nil {
		sub.sendQuestion()
	}
	return b
}

// REQUIRES: questions.mu, and no question is open.
func (sub *subscription) sendQuestion() {
	q := &sub.questions
	q.number++
	q.asked, q.waiting = q.waiting, nil
	sub.link.Send(&sequencerpb.Request{Subscription: sub.id, Kind: &sequencerpb.Request_Question{Question: q.number}})

	if q.timeout == nil {
		q.timeout = time.AfterFunc(answerTimeout, q.giveUp)
	} else {
		q.timeout.Reset(answerTimeout)
	}
}

// receiveAnswer follows the entries that precede the answer on the link.
func (sub *subscription) receiveAnswer(m *sequencerpb.Answer) {
	q := &sub.questions
	q.mu.Lock()
	defer q.mu.Unlock()
	if m.Question != q.number || q.timeout == nil {
		return
	}

	if st := sub.store.stateEndingWith(m.Index, m.Start); st != nil {
		q.asked.release(st, nil)
	} else {
		q.asked.release(nil, errUnconfirmed)
	}

	q.asked, q.late = nil, false
	if q.waiting != nil {
		sub.sendQuestion()
	} else {
		q.timeout.Stop()
	}
}

// giveUp lets the waiting reads take a round.
func (q *questions) giveUp() {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.asked.release(nil, errUnconfirmed)
	q.waiting.release(nil, errUnconfirmed)
	q.asked, q.waiting, q.late = nil, nil, q.late || q.asked != nil
}

// answer responds to a question. The mutex makes the answer follow the push of its entry.
func (s *Store) answer(sub *remoteSubscriber, question uint64) {
	m := &sequencerpb.Answer{Question: question}
	leased := s.leasedState() != nil

	s.publisher.mu.Lock()
	defer s.publisher.mu.Unlock()

	if st := s.current.Load(); leased && st != nil {
		m.Index, m.Start = st.index, uint64(st.lastEntry.start)
	}
	sub.link.Send(&sequencerpb.Response{Subscription: sub.subscription, Kind: &sequencerpb.Response_Answer{Answer: m}})
}
