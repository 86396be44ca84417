package snap

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// partial is a file that is being received, over as many streams as it takes.
type partial struct {
	manifest Manifest
	name     string
	left     atomic.Int64 // bytes that are still to come
	touched  time.Time    // when its last session ended; guarded by Manager.mu
	session  *Incoming    // the one that may write; guarded by Manager.mu

	mu   sync.Mutex // held during all work on the file; taken before Manager.mu
	out  vfs.File   // nil: nothing written yet, or nothing more to write
	have int64
	file *file // once it is complete
	gone bool
}

// close abandons the partial file and returns its name, so that it can be removed.
func (p *partial) close() (name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gone = true
	if p.out != nil {
		_ = p.out.Close() // the bytes are discarded
		p.out = nil
	}
	return p.name + tempSuffix
}

// Incoming is the receiving side of one stream, for callers that push chunks: Write
// each chunk in order, then Finish, then Close. Receive drives it from a stream. It is
// used by one goroutine.
type Incoming struct {
	m     *Manager
	p     *partial
	offer Offer
	have  int64           // when it began
	t     *transfer       //
	done  <-chan struct{} // closed on cancellation
	why   func() error
	err   error // how it ended
	left  bool  // it is off the lists; guarded by Manager.mu
}

// Accept starts to receive a file, or resumes after a broken stream. Cancelling ctx
// ends the session.
func (m *Manager) Accept(ctx context.Context, o Offer) (*Incoming, error) {
	_, in, err := m.accept(ctx, o)
	return in, err
}

func (m *Manager) accept(ctx context.Context, o Offer) (context.Context, *Incoming, error) {
	if o.To != m.opts.StoreID {
		return nil, nil, &Misdirected{Key: o.Key, To: o.To, At: m.opts.StoreID}
	}
	if err := o.Manifest.validate(); err != nil {
		return nil, nil, err
	}
	if o.Bytes > m.opts.Config.MaxBytes {
		return nil, nil, &TooLarge{What: "snapshot", Bytes: o.Bytes, Max: m.opts.Config.MaxBytes}
	}
	if err := m.space(o.Region, m.missing(o)); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	in := &Incoming{m: m, offer: o, done: ctx.Done(), why: func() error { return context.Cause(ctx) }}
	if err := m.enter(in, cancel); err != nil {
		cancel(err)
		return nil, nil, err
	}
	in.p.mu.Lock() // waits for an earlier stream's write
	in.have = in.p.have
	in.p.mu.Unlock()
	in.t.at(in.have)
	return ctx, in, nil
}

// missing returns how many bytes of the offered file are still to be written.
func (m *Manager) missing(o Offer) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.received[o.Region]; f != nil && f.manifest.Equal(o.Manifest) {
		return 0
	}
	if p := m.partial[o.Region]; p != nil && p.manifest.Equal(o.Manifest) {
		return p.left.Load()
	}
	return o.Bytes
}

// enter gives the session a partial file: a new one, the one that a broken stream
// has left, or one that another stream of the same file still holds.
func (m *Manager) enter(in *Incoming, cancel func(error)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, err := m.partialFor(in.offer)
	if err != nil {
		return err
	}
	if p.session != nil {
		m.leave(p.session, ErrSuperseded)
	}
	if err := m.admit(Receiving); err != nil {
		m.noteSetback(Receiving, in.offer.Region, in.offer.From, err)
		return err
	}
	if other := m.partial[p.manifest.Region]; other != p && p.file == nil {
		if other != nil && other.session != nil {
			m.leave(other.session, ErrSuperseded)
		}
		m.forget(other)
		m.partial[p.manifest.Region] = p
	}
	in.p, p.session = p, in
	in.t = m.list(Receiving, in.offer.Key, in.offer.From, in.offer.Bytes, cancel)
	in.t.session = in
	return nil
}

// partialFor finds or creates the file for an offer. An active receive of another
// snapshot yields only to a newer one, so that two senders cannot displace each other
// for ever.
// REQUIRES: m.mu.
func (m *Manager) partialFor(o Offer) (*partial, error) {
	if f := m.received[o.Region]; f != nil {
		if f.manifest.Equal(o.Manifest) {
			return &partial{manifest: o.Manifest, name: f.name, have: o.Bytes, file: f}, nil
		}
		if f.header.Index >= o.Index {
			return nil, &Stale{Offered: o.Key, Known: f.header.Key}
		}
	}
	p := m.partial[o.Region]
	if p != nil && p.manifest.Equal(o.Manifest) {
		return p, nil
	}
	if p != nil && p.session != nil && p.manifest.Index >= o.Index {
		return nil, &Stale{Offered: o.Key, Known: p.manifest.Key}
	}
	p = &partial{manifest: o.Manifest, name: m.newName(receivedFile, o.Key)}
	p.left.Store(o.Bytes)
	return p, nil
}

// leave takes a session off the lists. REQUIRES: m.mu.
func (m *Manager) leave(in *Incoming, why error) {
	if in.left {
		return
	}
	in.left = true
	if in.p.session == in {
		in.p.session, in.p.touched = nil, m.env.Now()
	}
	in.t.cancel(why)
	m.unlist(in.t, why)
}

// Have returns how many bytes were here when the session began. The sender resumes at that offset.
func (in *Incoming) Have() int64 { return in.have }

// Close ends the session and frees its slot; it must be called after an error too. An
// unfinished file is kept for another session.
func (in *Incoming) Close() {
	m := in.m
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leave(in, in.err)
	if in.p.session == nil && in.p.left.Load() == in.offer.Bytes {
		m.forget(in.p) // nothing has arrived
	}
	m.boundPartials()
}

// boundPartials keeps at most as many idle partial files as may be received at once.
// REQUIRES: m.mu.
func (m *Manager) boundPartials() {
	var idle []*partial
	for _, p := range m.partial {
		if p.session == nil {
			idle = append(idle, p)
		}
	}
	slices.SortFunc(idle, func(a, b *partial) int { return a.touched.Compare(b.touched) })
	for n := len(idle) - m.limits.Receive.AtOnce; n > 0; n-- {
		m.forget(idle[n-1])
	}
}

// failed records the session's error.
func (in *Incoming) failed(err error) error {
	in.err = err
	return err
}

// failAndDiscard is like failed, and also discards the received data. REQUIRES: p.mu.
func (in *Incoming) failAndDiscard(err error) error {
	in.m.mu.Lock()
	in.m.forget(in.p)
	in.m.mu.Unlock()
	in.p.gone = true
	return in.failed(outOfSpace(err, in.p.left.Load()))
}

// usable returns an error unless the session may still touch the file. REQUIRES: p.mu.
func (in *Incoming) usable() error {
	select {
	case <-in.done:
		return in.why()
	default:
	}
	if in.p.gone {
		return ErrCancelled
	}
	return nil
}

// Write takes the next chunk. After an error the session is over; a new one resumes
// after the last good chunk.
func (in *Incoming) Write(chunk []byte) error {
	p := in.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := in.usable(); err != nil {
		return in.failed(err)
	}
	data, err := openChunk(chunk, p.manifest, p.have)
	if err != nil {
		return in.failed(err)
	}
	if p.out == nil {
		f, err := in.m.fs.Create(in.m.path(p.name+tempSuffix), category)
		if err != nil {
			return in.failAndDiscard(errors.Wrapf(err, "create snapshot %s", p.name))
		}
		p.out = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{NoSyncOnClose: true, BytesPerSync: syncEvery})
	}
	if _, err := p.out.Write(data); err != nil {
		return in.failAndDiscard(errors.Wrapf(err, "write snapshot %s", p.name))
	}
	p.have += int64(len(data))
	p.left.Store(p.manifest.Bytes - p.have)
	in.t.moved(len(data))
	return nil
}

// Finish verifies the file, makes it durable and returns a handle to it.
func (in *Incoming) Finish() (*Handle, error) {
	p := in.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := in.usable(); err != nil {
		return nil, in.failed(err)
	}
	if p.have < p.manifest.Bytes {
		what := fmt.Sprintf("the stream ended after %d of %d bytes", p.have, p.manifest.Bytes)
		return nil, in.failed(&Mismatch{Key: p.manifest.Key, What: what})
	}
	if p.file == nil {
		r, err := in.m.verify(p.name+tempSuffix, p.manifest, in.done, in.t)
		if errors.Is(err, ErrCancelled) {
			return nil, in.failed(in.why()) // the bytes may be good: keep them for another session
		}
		if err == nil {
			err = in.complete(r)
		}
		if err != nil {
			return nil, in.failAndDiscard(err)
		}
	}
	in.m.mu.Lock()
	defer in.m.mu.Unlock()
	if p.file.discarded {
		return nil, in.failed(ErrSuperseded)
	}
	return in.m.use(p.file), nil
}

// complete checks the verified file against the offer, makes it durable and then lists it.
// REQUIRES: p.mu.
func (in *Incoming) complete(r *reader) error {
	p, m := in.p, in.m
	if !slices.EqualFunc(r.ranges, m.opts.Ranges(in.offer.Start, in.offer.End), engine.Range.Equal) {
		return &Mismatch{Key: p.manifest.Key, What: "the file's ranges differ from the region's"}
	}
	if in.offer.Check != nil {
		if err := in.offer.Check(r.header); err != nil {
			return errors.Wrapf(err, "snapshot of %s", p.manifest.Key)
		}
	}
	if err := p.out.Sync(); err != nil {
		return errors.Wrapf(err, "sync snapshot %s", p.name)
	}
	if err := p.out.Close(); err != nil {
		return errors.Wrapf(err, "close snapshot %s", p.name)
	}
	p.out = nil
	err := m.publish(p.name)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.garbage = append(m.garbage, p.name) // it may have its name already
		return err
	}
	p.file = &file{name: p.name, kind: receivedFile, header: r.header, manifest: r.manifest, made: m.env.Now()}
	m.addReceived(p)
	return nil
}

// addReceived lists a complete file instead of the partial one. REQUIRES: m.mu.
func (m *Manager) addReceived(p *partial) {
	region := p.manifest.Region
	if m.partial[region] != p { // DropRegion, or a newer snapshot, came meanwhile
		m.discard(p.file)
		return
	}
	delete(m.partial, region)
	if old := m.received[region]; old != nil && old.users == 0 {
		m.discard(old)
	}
	m.received[region] = p.file
}

// outOfSpace converts a disk-full error to *NoSpace.
func outOfSpace(err error, need int64) error {
	if errors.As(engine.FullDisk("", err), new(*engine.NoRoom)) {
		return &NoSpace{Need: need, Err: err}
	}
	return err
}
