package snap

import (
	"context"
	"io"

	"github.com/pkg/errors"
)

// Offer describes the snapshot that a sender announces. The caller of Receive has
// decoded and validated it.
type Offer struct {
	Manifest
	From, To uint64 // stores
	// Start and End of the region, from its descriptor in the message.
	Start, End []byte
	// Check, if not nil, checks that the header of the verified file matches the message.
	// It runs before the file becomes visible.
	Check func(Header) error
}

// ReceiveStream is one stream of chunks that arrives.
type ReceiveStream interface {
	// Accept tells the sender how many bytes of the file are here already.
	Accept(have int64) error
	// Recv returns the next chunk, which the caller may keep, or io.EOF at the sender's
	// clean end. It must unblock at the latest when the caller of Receive has returned.
	Recv() ([]byte, error)
}

// Receive receives a file from a stream, or the rest of one whose stream broke. It
// succeeds only when the file is complete, verified and durable. The caller validates
// the offer's message before, and delivers it once it has the handle.
func (m *Manager) Receive(ctx context.Context, o Offer, stream ReceiveStream) (*Handle, error) {
	ctx, in, err := m.accept(ctx, o)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	if err := in.t.watch(ctx); err != nil {
		return nil, in.failed(err)
	}
	if err := stream.Accept(in.Have()); err != nil {
		return nil, in.failed(errors.Wrap(err, "accept snapshot"))
	}
	chunks, err := in.pump(ctx, stream)
	if err != nil {
		return nil, in.failed(err)
	}
	for {
		select {
		case <-ctx.Done():
			return nil, in.failed(context.Cause(ctx))
		case c := <-chunks:
			if errors.Is(c.err, io.EOF) {
				return in.Finish()
			}
			if c.err != nil {
				return nil, in.failed(errors.Wrap(c.err, "receive snapshot"))
			}
			if err := in.t.pace(ctx, int64(len(c.bytes)-chunkHeadBytes)); err != nil {
				return nil, in.failed(err)
			}
			if err := in.Write(c.bytes); err != nil {
				return nil, err
			}
		}
	}
}

// arrival is a result of Recv.
type arrival struct {
	bytes []byte
	err   error
}

// pump reads the stream ahead by one chunk, so that reading and writing overlap, and so
// that a silent sender cannot block Receive.
func (in *Incoming) pump(ctx context.Context, stream ReceiveStream) (<-chan arrival, error) {
	chunks := make(chan arrival)
	return chunks, in.m.start(func() {
		for {
			chunk, err := stream.Recv()
			select {
			case chunks <- arrival{chunk, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	})
}
