package server

import (
	"context"
	"runtime"
	"sync"

	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/arrival"
)

// stream is the state of one BatchCommands stream: commands in service and unsent answers.
type stream struct {
	server *Server
	rpc    tikvpb.Tikv_BatchCommandsServer
	wire   arrival.Wire    // the transport under rpc
	ctx    context.Context // of the commands; ends with the stream
	caller keyspace.Caller

	wake chan struct{} // capacity 1: write has work

	mu      sync.Mutex
	room    *sync.Cond // answers were sent, or the stream is over
	ready   []answer
	spare   []answer // memory for the next ready
	bytes   int      // of ready
	late    *lateIDs // of the frame that is served while it arrives; nil: there is none
	pending int      // commands that were read and not yet sent an answer
	parked  int      // those of them that wait for a lock, or at the gate
	ended   bool     // nothing more will be read
	broken  bool     // end without waiting for commands in service
	gone    bool     // nothing more will be sent
	err     error    // the stream's final status
}

// answer is a response to one request.
type answer struct {
	id       uint64
	response *tikvpb.BatchCommandsResponse_Response
	bytes    int // about its size on the wire; in the queue, at most Room.mostOfOne
}

func newStream(ctx context.Context, s *Server, rpc tikvpb.Tikv_BatchCommandsServer) *stream {
	st := &stream{server: s, rpc: rpc, wire: s.wireOf(rpc), ctx: ctx, caller: s.o.Gate.Caller(ctx), wake: make(chan struct{}, 1)}
	st.room = sync.NewCond(&st.mu)
	return st
}

// close releases the goroutines that wait for the writer, which has ended.
func (st *stream) close() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.gone = true
	if st.late != nil {
		st.bytes += st.late.bytes
	}
	st.server.room.queued.Add(-int64(st.bytes))
	st.ready, st.bytes, st.late = nil, 0, nil
	st.room.Broadcast()
}

// readable waits while the client does not read its answers; false means that the stream is
// over.
func (st *stream) readable() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	for st.pending-st.parked > 2*st.server.limits.StreamCommands && !st.gone {
		st.room.Wait()
	}
	return !st.gone
}

// overloaded counts n commands as read, and reports whether that is more than the stream may
// have in service.
func (st *stream) overloaded(n int) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.pending += n
	return st.pending-st.parked > st.server.limits.StreamCommands
}

// answer ends commands of a frame.
func (st *stream) answer(in *admitted, answers ...answer) {
	if len(answers) == 0 {
		return // the frame may have ended, and must not end again
	}
	in.Done(len(answers))
	st.queue(in, answers...)
}

// queue hands answers to the writer. It waits while too many bytes of them
// do, so that a client that reads slowly does not fill the memory.
func (st *stream) queue(in *admitted, answers ...answer) {
	bytes, requests := 0, 0
	for i := range answers {
		answers[i].bytes = min(answers[i].bytes, st.server.room.mostOfOne())
		bytes += answers[i].bytes
		if r := answers[i].response; r.GetGetHealthFeedback() == nil && r.GetEmpty() == nil {
			requests++
		}
	}
	st.server.metrics.requests.Served(requests, in.Arrival.Elapsed())
	queued := &st.server.room.queued
	queued.Add(int64(bytes))
	st.mu.Lock()
	if !st.gone && in.late.hold(answers, bytes) {
		st.mu.Unlock()
		return
	}
	for st.bytes > st.server.limits.StreamAnswerBytes && !st.gone {
		st.room.Wait()
	}
	if st.gone {
		st.mu.Unlock()
		queued.Add(-int64(bytes))
		return
	}
	st.ready = append(st.ready, answers...)
	st.bytes += bytes
	st.mu.Unlock()
	st.signal()
}

// end records that nothing more will be read.
func (st *stream) end(err error, broken bool) {
	st.mu.Lock()
	st.ended, st.broken, st.err = true, broken, err
	st.mu.Unlock()
	st.signal()
}

func (st *stream) signal() {
	select {
	case st.wake <- struct{}{}:
	default:
	}
}

// write sends answers until the stream is over.
func (st *stream) write() error {
	w, drain := frameWriter{stream: st}, st.server.drain
	for {
		select {
		case <-st.wake:
		case <-drain:
			drain = nil
			st.end(nil, false)
		case <-st.ctx.Done():
			return st.ctx.Err()
		}
		runtime.Gosched() // workers that are about to answer join this frame
		answers, bytes := st.take()
		err := w.send(answers)
		st.server.room.queued.Add(-int64(bytes))
		if err != nil {
			return err
		}
		if over, err := st.sent(answers); over {
			return err
		}
	}
}

// take empties the queue.
func (st *stream) take() (answers []answer, bytes int) {
	st.mu.Lock()
	defer st.mu.Unlock()
	answers, bytes = st.ready, st.bytes
	st.ready, st.spare, st.bytes = st.spare[:0], nil, 0
	return answers, bytes
}

// sent accounts for sent answers, and reports whether the stream is over.
func (st *stream) sent(answers []answer) (over bool, err error) {
	n := len(answers)
	clear(answers)
	st.mu.Lock()
	defer st.mu.Unlock()
	st.spare = answers[:0]
	st.pending -= n
	st.room.Broadcast()
	st.gone = st.ended && (st.broken || st.pending == 0)
	return st.gone, st.err
}

// frameWriter makes frames of answers, in memory it uses again.
type frameWriter struct {
	stream *stream
	frame  tikvpb.BatchCommandsResponse
}

func (w *frameWriter) send(answers []answer) error {
	limit := w.stream.server.limits.FrameBytes
	for len(answers) > 0 {
		w.frame.Responses, w.frame.RequestIds = w.frame.Responses[:0], w.frame.RequestIds[:0]
		bytes, asked := 0, false
		for len(answers) > 0 && (bytes == 0 || bytes+answers[0].bytes <= limit) {
			w.frame.RequestIds = append(w.frame.RequestIds, answers[0].id)
			w.frame.Responses = append(w.frame.Responses, answers[0].response)
			bytes += answers[0].bytes + 1 // an empty response counts too
			asked = asked || answers[0].response.GetGetHealthFeedback() != nil
			answers = answers[1:]
		}
		w.frame.HealthFeedback = w.stream.server.health.feedbackForFrame(asked)
		if err := w.stream.rpc.Send(&w.frame); err != nil {
			return err
		}
		w.stream.server.metrics.frames.Inc()
	}
	clear(w.frame.Responses)
	return nil
}
