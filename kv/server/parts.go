package server

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/internal/rpc/arrival"
)

// Clients put all waiting commands into one frame, even hundreds of megabytes. The server starts
// such commands while the frame arrives, part by part, as room allows. The ids come last, so the
// answers wait for them.

// lateIDs holds the ids of a frame that is served while it arrives. The stream's mutex guards it.
type lateIDs struct {
	ids   []uint64 // nil until all are there
	held  []answer // until then; the place of a command in the frame is the id of its answer
	bytes int      // of held
}

// hold keeps the answers if their ids are still unknown, and otherwise fills the ids in.
func (l *lateIDs) hold(answers []answer, bytes int) (held bool) {
	switch {
	case l == nil:
	case l.ids == nil:
		l.held = append(l.held, answers...)
		l.bytes += bytes
		return true
	default:
		l.name(answers)
	}
	return false
}

func (l *lateIDs) name(answers []answer) {
	for i := range answers {
		answers[i].id = l.ids[answers[i].id]
	}
}

// expectIDs begins a frame whose ids come last.
func (st *stream) expectIDs() *lateIDs {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.late = new(lateIDs)
	return st.late
}

// arrived hands the answers that waited for their ids to the writer.
func (st *stream) arrived(ids []uint64) {
	st.mu.Lock()
	late := st.late
	if st.late = nil; late != nil { // else the stream is over
		late.ids = ids
		late.name(late.held)
		st.ready = append(st.ready, late.held...)
		st.bytes += late.bytes
		late.held = nil
	}
	st.mu.Unlock()
	st.signal()
}

// abandon forgets commands in service whose ids never arrive. The stream does not wait for
// their answers when it ends.
func (st *stream) abandon(commands int) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.pending -= commands
}

// serveInParts receives a large frame.
func (st *stream) serveInParts(m *arrival.Message) error {
	content, err := m.Content()
	if err != nil {
		return err
	}
	if decompressor, ok := content.(io.Closer); ok {
		defer decompressor.Close()
	}
	r := partReader{stream: st, from: bufio.NewReader(content), late: st.expectIDs(), deadline: st.server.load.Deadline()}
	defer r.close()
	for err == nil {
		err = r.field()
	}
	if err != io.EOF {
		st.abandon(r.commands - len(r.part.ids))
		return err
	}
	r.dispatch()
	all := frame{commands: make([]incoming, r.commands), ids: r.ids}
	if err := all.check(); err != nil {
		return err
	}
	st.arrived(r.ids)
	return nil
}

// partReader takes a frame apart while it arrives.
type partReader struct {
	stream   *stream
	from     *bufio.Reader
	late     *lateIDs
	commands int // of the frame so far
	ids      []uint64
	part     frame
	in       *admitted // of the part; nil: it is empty
	refused  error     // if not nil, the answer to the rest of the frame
	deadline time.Time // shared by all parts, because no answer leaves before the last one arrives
}

// field reads one field of the frame. It returns io.EOF after the last one.
func (r *partReader) field() error {
	tag, err := binary.ReadUvarint(r.from)
	if err != nil {
		return err
	}
	number, kind := protowire.DecodeTag(tag)
	if kind != protowire.BytesType && kind != protowire.VarintType || number < 1 {
		return status.Errorf(codes.Internal, "batch commands: field %d of type %d", number, kind)
	}
	value, err := binary.ReadUvarint(r.from)
	switch {
	case err != nil:
		return cutShort(err)
	case kind == protowire.VarintType:
		if number == fieldRequestIDs {
			r.ids = append(r.ids, value)
		}
		return r.checkCount()
	case value > uint64(r.stream.server.limits.CommandBytes):
		return status.Errorf(codes.ResourceExhausted, "a command of %d bytes, the limit is %d", value, r.stream.server.limits.CommandBytes)
	case number == fieldRequests:
		return r.command(int(value))
	case number == fieldRequestIDs:
		return r.packedIDs(int(value))
	}
	_, err = io.CopyN(io.Discard, r.from, int64(value))
	return cutShort(err)
}

func (r *partReader) checkCount() error {
	if r.commands > maxCommands || len(r.ids) > maxCommands {
		return status.Errorf(codes.Internal, "more than %d commands in a frame", maxCommands)
	}
	return nil
}

func (r *partReader) packedIDs(bytes int) error {
	packed, err := r.take(min(bytes, (maxCommands+1)*binary.MaxVarintLen64))
	if err != nil {
		return err
	}
	f := frame{ids: r.ids}
	err = f.consume(fieldRequestIDs, packed)
	r.ids = f.ids
	if err != nil {
		return status.Errorf(codes.Internal, "batch commands: %v", err)
	}
	return r.checkCount()
}

// command reads one command when there is room for it.
func (r *partReader) command(bytes int) error {
	full := r.part.bytes+bytes > r.stream.server.limits.PartBytes
	if r.in != nil && (full || !r.in.Grow(int64(bytes))) {
		r.dispatch()
	}
	if r.in == nil {
		r.in = r.admit(r.stream.ctx, int64(bytes))
	}
	data, err := r.take(bytes)
	if err != nil {
		return err
	}
	if err := r.part.consume(fieldRequests, data); err != nil {
		return status.Errorf(codes.Internal, "batch commands: %v", err)
	}
	r.part.ids = append(r.part.ids, uint64(r.commands))
	r.part.bytes += bytes
	r.commands++
	return r.checkCount()
}

// admit makes room for the next part. Once one was refused, so is the rest of the frame.
func (r *partReader) admit(ctx context.Context, bytes int64) *admitted {
	load, in := r.stream.server.load, new(admitted)
	if r.refused != nil {
		in.Reject(ctx, load, bytes, r.refused)
		return in
	}
	in.Admit(ctx, load, load.Large(), bytes, func() time.Time { return r.deadline })
	r.refused = in.Refused
	return in
}

func (r *partReader) take(bytes int) ([]byte, error) {
	data := make([]byte, bytes)
	_, err := io.ReadFull(r.from, data)
	return data, cutShort(err)
}

// dispatch puts the part in service.
func (r *partReader) dispatch() {
	if r.in == nil {
		return
	}
	part, in := r.part, r.in
	r.part, r.in = frame{}, nil
	in.late = r.late
	r.stream.dispatch(&part, in)
}

// close gives back the room of a part that did not arrive.
func (r *partReader) close() {
	if r.in != nil {
		r.in.Leave()
	}
}

// cutShort turns an EOF inside a field into an error, so that it is not taken for the frame's end.
func cutShort(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return status.Error(codes.Internal, "a message is cut short")
	}
	return err
}
