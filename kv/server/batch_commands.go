package server

import (
	"context"
	"io"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/internal/rpc/arrival"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// BatchCommands serves a stream of commands. This goroutine writes; another one
// reads, which gRPC ends when this function has returned.
//
// The stream ends when the client has closed its side and every command is
// answered, when the store stops and every command is answered, or at once when
// the client breaks the protocol. An end without an error is a promise: requests
// that are not answered then were not taken, and clients may repeat them.
func (s *Server) BatchCommands(rpc tikvpb.Tikv_BatchCommandsServer) error {
	if err := checkForwarded(rpc.Context()); err != nil {
		return err
	}
	s.load.BeginStream()
	defer s.load.End()
	s.metrics.streams.Inc()
	defer s.metrics.streams.Dec()
	ctx, cancel := context.WithCancel(s.o.Gate.Identify(rpc.Context()))
	defer cancel()
	st := newStream(ctx, s, rpc)
	defer st.close()
	go st.read()
	return st.write()
}

// read takes frames in and hands their commands to workers, until the stream is over.
func (st *stream) read() {
	for st.readable() {
		m, err := arrival.Next(st.wire, st.server.limits.MessageBytes)
		switch {
		case err != nil:
		case m.Compressed, m.Left > st.server.limits.PartBytes:
			err = st.serveInParts(m)
		default:
			err = st.serveWhole(m)
		}
		if err == io.EOF {
			st.end(nil, false)
			return
		}
		if err != nil {
			st.end(err, status.Code(err) == codes.InvalidArgument)
			return
		}
	}
}

// admitted is a frame, or a part of one, in service.
type admitted struct {
	intake.Frame
	late *lateIDs // nil unless it is a part
}

// serveWhole receives a frame when there is room for it, and puts its commands in service.
func (st *stream) serveWhole(m *arrival.Message) error {
	load, bytes, in := st.server.load, int64(m.Left), new(admitted)
	in.Admit(st.ctx, load, load.BudgetOf(bytes), bytes, load.Deadline)
	f, err := readFrame(m)
	if err == nil {
		err = f.check()
	}
	if err != nil || len(f.commands) == 0 { // nothing to answer, whatever else it carries
		in.Leave()
		return err
	}
	st.dispatch(f, in)
	return nil
}

// check rejects a frame unless each command has its own id.
func (f *frame) check() error {
	if len(f.commands) != len(f.ids) {
		return status.Errorf(codes.InvalidArgument, "batch commands: %d requests with %d ids", len(f.commands), len(f.ids))
	}
	return f.checkIDs()
}

// checkIDs finds an id that is there twice. Clients count upwards, so the map is
// hardly ever needed.
func (f *frame) checkIDs() error {
	growing := true
	for i := 1; i < len(f.ids) && growing; i++ {
		growing = f.ids[i] > f.ids[i-1]
	}
	if growing {
		return nil
	}
	seen := make(map[uint64]struct{}, len(f.ids))
	for _, id := range f.ids {
		if _, twice := seen[id]; twice {
			return status.Errorf(codes.InvalidArgument, "batch commands: request id %d is twice in one frame", id)
		}
		seen[id] = struct{}{}
	}
	return nil
}

// dispatch starts all commands of a frame: small ones in groups, every other one by itself. If
// the frame is rejected, it answers them with the error.
func (st *stream) dispatch(f *frame, in *admitted) {
	in.Arrival.Received()
	if st.overloaded(len(f.commands)) && in.Refused == nil {
		in.Refused = &region.Busy{Reason: "too many commands of one stream in service"}
	}
	if err := in.Begin(len(f.commands)); err != nil {
		st.refuseAll(f, in)
		return
	}
	groups := newGroups(st, in)
	for i := range f.commands {
		if c := &f.commands[i]; c.kind == notSingle {
			groups.addOther(f.ids[i], c.other)
		} else {
			groups.add(f.ids[i], c)
		}
	}
	groups.start()
}

// refuseAll answers the commands of a frame that is not in service. The frame gives its room
// back first: the client may be slow to read.
func (st *stream) refuseAll(f *frame, in *admitted) {
	refused := make([]answer, len(f.commands))
	for i := range f.commands {
		c := &f.commands[i]
		refused[i].id = f.ids[i]
		if c.kind == notSingle {
			refused[i].response = st.server.refuseCommand(st.ctx, c.other, in.Refused)
		} else {
			refused[i].response = c.kind.refuse(st.server.refuse(st.ctx, in.Refused))
		}
	}
	in.Leave()
	st.traceRefused(f, in)
	st.answer(in, refused...)
}

// serve runs one command on a worker.
func (st *stream) serve(in *admitted, id uint64, r *tikvpb.BatchCommandsRequest_Request) {
	st.server.workers.Start(&ungrouped{stream: st, in: in, id: id, request: r, trace: phase.Trace{Context: st.ctx}})
}

// ungrouped is a command that is served by itself.
type ungrouped struct {
	stream  *stream
	in      *admitted
	id      uint64
	request *fromClient
	trace   phase.Trace
	parked  bool
}

// Run implements workers.Job.
func (u *ungrouped) Run() {
	if u.request.GetPessimisticLock() != nil || u.stream.server.o.Gate.InUse() {
		u.trace.Context = intake.WithPark(u.trace.Context, u.park)
	}
	u.trace.Begin(&u.in.Arrival)
	response := u.stream.server.Serve(&u.trace, u.request)
	if u.parked {
		u.stream.countParked(-1)
	} else {
		u.in.Done(1)
	}
	u.stream.queue(u.in, answer{id: u.id, response: response, bytes: response.Size()})
	u.in, u.request = nil, nil // see phase.Trace
}
