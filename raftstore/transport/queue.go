package transport

import (
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/raftframe"
)

// queued is a message with its approximate size.
type queued struct {
	message *raft_serverpb.RaftMessage
	bytes   int
	compact bool // it has a compact form
}

// push queues a message, or drops it when the queue is full. One report stands for
// all that are dropped until the queue is taken: it makes the store look at every
// region, and the queue is full when there is no time for that.
func (l *link) push(m *raft_serverpb.RaftMessage) {
	q := queued{message: m}
	q.bytes, q.compact = raftframe.Size(m)
	l.mu.Lock()
	if l.bytes+int64(q.bytes) > l.transport.o.QueueBytes {
		first := !l.full
		l.full = true
		l.mu.Unlock()
		l.dropped(1)
		if first {
			l.transport.o.Unreachable(l.store)
		}
		return
	}
	l.queue = append(l.queue, q)
	l.bytes += int64(q.bytes)
	enough := l.bytes >= int64(l.transport.o.FrameBytes)
	l.mu.Unlock()
	if enough { // a full frame need not wait for the end of the round
		l.signal()
	}
}

// flush wakes the link when messages are queued.
func (l *link) flush() {
	if l.waiting() {
		l.signal()
	}
}

func (l *link) waiting() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queue) > 0
}

func (l *link) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// take empties the queue.
func (l *link) take() []queued {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queue
	l.queue, l.spare, l.bytes, l.full = l.spare[:0], nil, 0, false
	return q
}

// giveBack lets a taken slice be used again.
func (l *link) giveBack(q []queued) {
	clear(q)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spare = q[:0]
}

// dropped counts messages that will not arrive.
func (l *link) dropped(n int) { l.transport.metrics.dropped.Add(float64(n)) }
