package snap

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/rpc/backoff"
)

// SendStream is one stream of chunks to a receiver. Its calls end with the
// context it was opened with.
type SendStream interface {
	// Send sends a chunk and does not retain it. It blocks while the receiver lags. io.EOF
	// means that the receiver has already sent its result.
	Send(chunk []byte) error
	// CloseAndRecv ends the stream and waits for the receiver's result.
	CloseAndRecv() error
}

// OpenStream opens a stream, offers the file on it, and returns how much of the file
// the receiver says it has. A *Refused, here or from the stream, is a rejection by the
// receiver; any other error counts as a broken stream.
type OpenStream func(ctx context.Context) (stream SendStream, have int64, err error)

// broken is a stream error; a new stream may succeed.
type broken struct{ err error }

func (e *broken) Error() string { return e.err.Error() }

func (e *broken) Unwrap() error { return e.err }

// mostDoublings bounds the pause between two streams.
const mostDoublings = 5

// Send sends a file to a store. When a stream breaks it opens another and resumes at
// the receiver's offset. The caller must report the result to Raft: nil means that the
// receiver has the file, verified and durable.
func (m *Manager) Send(ctx context.Context, h *Handle, to uint64, open OpenStream) (err error) {
	defer func() { m.failed(Sending, h.f.header.Region, to, err) }()
	ctx, t, err := m.begin(ctx, Sending, h.f.header.Key, to, h.f.manifest.Bytes)
	if err != nil {
		return err
	}
	defer func() { t.end(err) }()
	if err := t.watch(ctx); err != nil {
		return err
	}

	pause := backoff.Backoff{First: m.opts.Config.RetryAfter, Max: m.opts.Config.RetryAfter << mostDoublings}
	for best, fruitless := int64(0), 0; ; {
		have, err := m.sendOnce(ctx, t, h, open)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !retryable(err):
			return err
		}
		if have > best {
			best, fruitless = have, 0
			pause.Reset()
		}
		if fruitless++; fruitless >= m.opts.Config.SendAttempts {
			return errors.Wrapf(err, "send snapshot of %s to store %d: %d streams broke", h.f.header.Key, to, fruitless)
		}
		m.failed(Sending, h.f.header.Region, to, err)
		if err := m.pause(ctx, pause.Next()); err != nil {
			return err
		}
	}
}

func retryable(err error) bool {
	var stream *broken
	var refused *Refused
	return errors.As(err, &stream) && !errors.As(err, &refused)
}

func (m *Manager) pause(ctx context.Context, d time.Duration) error {
	if m.env.Sleep(ctx, d) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// sendOnce sends over one stream. It returns the receiver's initial offset, or the
// file's size if all chunks were sent.
func (m *Manager) sendOnce(ctx context.Context, t *transfer, h *Handle, open OpenStream) (have int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // releases the stream, however it ended
	stream, have, err := open(ctx)
	if err != nil {
		return 0, &broken{errors.Wrap(err, "open snapshot stream")}
	}
	manifest := h.f.manifest
	if have < 0 || have > manifest.Bytes {
		return 0, &Mismatch{Key: manifest.Key, What: "the receiver claims bytes that do not exist"}
	}
	t.at(have)
	if err := m.sendChunks(ctx, t, h, have, stream); err != nil {
		return have, err
	}
	t.sentAll()
	if err := stream.CloseAndRecv(); err != nil {
		m.discardIfDamaged(h, err)
		return manifest.Bytes, &broken{errors.Wrap(err, "end snapshot stream")}
	}
	return manifest.Bytes, nil
}

func (m *Manager) sendChunks(ctx context.Context, t *transfer, h *Handle, from int64, stream SendStream) error {
	f, err := m.fs.Open(m.path(h.f.name), vfs.SequentialReadsOption)
	if err != nil {
		return errors.Wrapf(err, "open snapshot %s", h.f.name)
	}
	defer func() { _ = f.Close() }() // read only
	manifest := h.f.manifest
	chunk := make([]byte, chunkHeadBytes+min(int64(m.opts.Config.ChunkBytes), manifest.Bytes))
	for at := from; at < manifest.Bytes; {
		n := t.step(min(int64(cap(chunk)-chunkHeadBytes), manifest.Bytes-at))
		if err := m.pacers[Sending].Wait(ctx, int(n)); err != nil {
			return err
		}
		chunk = chunk[:chunkHeadBytes+n]
		if _, err := f.ReadAt(chunk[chunkHeadBytes:], at); err != nil {
			return errors.Wrapf(err, "read snapshot %s", h.f.name)
		}
		sealChunk(chunk, manifest, at)
		if err := stream.Send(chunk); err != nil {
			if errors.Is(err, io.EOF) { // the receiver has ended the stream, and says why
				err = cmp.Or(stream.CloseAndRecv(), err)
			}
			return &broken{errors.Wrap(err, "send snapshot")}
		}
		t.moved(int(n))
		at += n
	}
	return nil
}

// discardIfDamaged verifies the local file after a receiver has rejected it. A damaged file must
// not be sent again.
func (m *Manager) discardIfDamaged(h *Handle, verdict error) {
	var refused *Refused
	if !errors.As(verdict, &refused) || h.Verify(context.Background()) == nil {
		return
	}
	m.log.Warn("a built snapshot is damaged", "file", h.f.name, "region", h.f.header.Region, "index", h.f.header.Index)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.discard(h.f)
}
