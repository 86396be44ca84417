package snap_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

var seedFlag = flag.Uint64("seed", 1, "seed of random tests")

var key = snap.Key{Region: 7, Term: 5, Index: 120}

// regionRanges stands in for the store's mapping: raw keys as they are, the others
// behind a letter.
func regionRanges(start, end []byte) []engine.Range {
	with := func(k []byte, empty string) []byte {
		if len(k) == 0 {
			return []byte(empty)
		}
		return append([]byte("t"), k...)
	}
	return []engine.Range{
		{CF: engine.Default, From: with(start, "t"), To: with(end, "u")},
		{CF: engine.Lock, From: with(start, "t"), To: with(end, "u")},
		{CF: engine.Write, From: with(start, "t"), To: with(end, "u")},
		{CF: engine.Raw, From: start, To: end},
	}
}

func header(k snap.Key) snap.Header {
	return snap.Header{Key: k, Descriptor: []byte("descriptor"), ConfState: []byte("voters")}
}

// testConfig has no times that a test would have to wait for.
func testConfig() snap.Config {
	c := snap.DefaultConfig()
	c.ChunkBytes = 1000
	c.StallAfter, c.Deadline, c.RetryAfter = 0, 0, 0
	return c
}

func options(fs vfs.FS, store uint64) snap.Options {
	return snap.Options{
		FS: fs, Dir: "snap", StoreID: store, Config: testConfig(), Ranges: regionRanges,
		Env: env.NewVirtual(time.Unix(1000, 0), 1),
	}
}

func open(t testing.TB, o snap.Options) *snap.Manager {
	t.Helper()
	m, err := snap.Open(o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = m.Close() })
	return m
}

func manager(t testing.TB, store uint64) (*snap.Manager, *disk.Disk) {
	t.Helper()
	d := disk.New(store)
	return open(t, options(d, store)), d
}

// rows are what a test's region holds; all is inside ["b", "y").
type rows map[engine.CF]map[string]string

// fill writes random rows inside and outside of the region and says what is
// inside.
func fill(t testing.TB, e engine.Engine, r *rand.Rand, n, longest int) rows {
	t.Helper()
	inside := rows{}
	var b engine.Batch
	put := func(cf engine.CF, k string, in bool) {
		v := make([]byte, r.IntN(longest+1))
		for i := range v {
			v[i] = byte(r.Uint32())
		}
		b.Put(cf, []byte(k), v)
		if in {
			if inside[cf] == nil {
				inside[cf] = map[string]string{}
			}
			inside[cf][k] = string(v)
		}
		if b.Bytes() > 1<<20 {
			_, err := e.Write(&b)
			require.NoError(t, err)
			b.Reset()
		}
	}
	for i := range n {
		k := fmt.Sprintf("%c-%06d", 'c'+r.IntN(20), i)
		switch r.IntN(4) {
		case 0:
			put(engine.Raw, k, true)
		case 1:
			put(engine.Default, "t"+k, true)
		default:
			put(engine.Write, "t"+k, true)
		}
	}
	put(engine.Raw, "a", false)
	put(engine.Raw, "y", false)
	put(engine.Write, "ta", false)
	put(engine.Write, "ty", false)
	put(engine.Local, "tc", false)
	_, err := e.Write(&b)
	require.NoError(t, err)
	return inside
}

var regionStart, regionEnd = []byte("b"), []byte("y")

// content is what an engine has in the region.
func content(t testing.TB, e engine.Engine) rows {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	found := rows{}
	for _, r := range regionRanges(regionStart, regionEnd) {
		it := view.Iterator(r.CF, engine.IterOptions{Lower: r.From, Upper: r.To})
		for ok := it.First(); ok; ok = it.Next() {
			v, err := it.Value()
			require.NoError(t, err)
			if found[r.CF] == nil {
				found[r.CF] = map[string]string{}
			}
			found[r.CF][string(it.Key())] = string(v)
		}
		require.NoError(t, it.Err())
		require.NoError(t, it.Close())
	}
	return found
}

func source(k snap.Key, e engine.Engine) snap.Source {
	return snap.Source{Header: header(k), Start: regionStart, End: regionEnd, View: e.Snapshot()}
}

func build(t testing.TB, m *snap.Manager, e engine.Engine, k snap.Key) *snap.Handle {
	t.Helper()
	h, err := m.Build(t.Context(), source(k, e))
	require.NoError(t, err)
	return h
}

func offer(m snap.Manifest) snap.Offer {
	return snap.Offer{Manifest: m, From: 1, To: 2, Start: regionStart, End: regionEnd}
}

// link is a stream that pushes chunks into a manager on the same goroutine. A cut
// says after how many chunks it breaks.
type link struct {
	to   *snap.Manager
	in   *snap.Incoming
	o    snap.Offer
	got  *snap.Handle
	cut  func(chunk int) error
	n    int
	seen [][]byte // when it records
}

// end ends what a failed send has left on the receiving side.
func (l *link) end() {
	if l.in != nil {
		l.in.Close()
		l.in = nil
	}
}

// opener opens links one after the other.
func opener(to *snap.Manager, o snap.Offer, l *link) snap.OpenStream {
	return func(ctx context.Context) (snap.SendStream, int64, error) {
		l.end()
		in, err := to.Accept(ctx, o)
		if err != nil {
			return nil, 0, &snap.Refused{Err: err}
		}
		l.to, l.o, l.in = to, o, in
		return l, in.Have(), nil
	}
}

func (l *link) Send(chunk []byte) error {
	l.n++
	if l.cut != nil {
		if err := l.cut(l.n); err != nil {
			return err
		}
	}
	if l.seen != nil {
		l.seen = append(l.seen, bytes.Clone(chunk))
	}
	if err := l.in.Write(chunk); err != nil {
		return &snap.Refused{Err: err}
	}
	return nil
}

func (l *link) CloseAndRecv() error {
	if l.cut != nil {
		if err := l.cut(0); err != nil {
			return err
		}
	}
	h, err := l.in.Finish()
	l.in.Close()
	l.in = nil
	if err != nil {
		return &snap.Refused{Err: err}
	}
	l.got = h
	return nil
}

// send moves a file from one manager to another.
func send(t testing.TB, from, to *snap.Manager, h *snap.Handle) *snap.Handle {
	t.Helper()
	l := &link{}
	require.NoError(t, from.Send(t.Context(), h, 2, opener(to, offer(h.Manifest()), l)))
	require.NotNil(t, l.got)
	return l.got
}

// engines are the three, each opened anew.
func engines(t testing.TB) map[string]func(testing.TB) engine.Engine {
	t.Helper()
	return map[string]func(testing.TB) engine.Engine{
		"memdb": func(testing.TB) engine.Engine { return memdb.New(memdb.Options{}) },
		"badger": func(t testing.TB) engine.Engine {
			e, err := badgerdb.Open(t.TempDir(), badgerdb.Options{})
			require.NoError(t, err)
			t.Cleanup(func() { _ = e.Close() })
			return e
		},
		"pebble": func(t testing.TB) engine.Engine {
			e, err := pebbledb.Open(t.TempDir(), pebbledb.Options{})
			require.NoError(t, err)
			t.Cleanup(func() { _ = e.Close() })
			return e
		},
	}
}

func seeded(t testing.TB) *rand.Rand {
	t.Logf("seed %d", *seedFlag)
	return rand.New(rand.NewPCG(*seedFlag, 0))
}

// A region's rows go from one engine into another, with what was there before
// gone, and nothing outside of the region touched. Method: random rows, build,
// send, receive, install over other rows.
func TestRegionTravelsWhole(t *testing.T) {
	for name, openEngine := range engines(t) {
		t.Run(name, func(t *testing.T) {
			r := seeded(t)
			from, to := openEngine(t), openEngine(t)
			want := fill(t, from, r, 5000, 300)
			old := fill(t, to, r, 3000, 100)
			require.NotEqual(t, want, old)
			outside := outsideOf(t, to)

			a, _ := manager(t, 1)
			b, _ := manager(t, 2)
			h := build(t, a, from, key)
			_, err := from.Write(put(engine.Raw, "later", "not in the view"))
			require.NoError(t, err)
			require.Equal(t, header(key), h.Header())
			require.EqualValues(t, 5000, h.Manifest().Rows())
			got := send(t, a, b, h)
			require.Equal(t, header(key), got.Header())
			require.Equal(t, h.Manifest(), got.Manifest())
			require.NoError(t, got.Verify(t.Context()))

			seq, err := b.Ingest(t.Context(), got, snap.Install{Engine: to})
			require.NoError(t, err)
			require.Equal(t, to.LastSeq(), seq)
			require.Equal(t, want, content(t, to))
			require.Equal(t, outside, outsideOf(t, to))
		})
	}
}

func put(cf engine.CF, k, v string) *engine.Batch {
	var b engine.Batch
	b.Put(cf, []byte(k), []byte(v))
	return &b
}

// outsideOf is every row that does not belong to the region.
func outsideOf(t testing.TB, e engine.Engine) map[string]string {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	inside := map[engine.CF]engine.Range{}
	for _, r := range regionRanges(regionStart, regionEnd) {
		inside[r.CF] = r
	}
	found := map[string]string{}
	for _, cf := range engine.CFs {
		it := view.Iterator(cf, engine.IterOptions{})
		for ok := it.First(); ok; ok = it.Next() {
			if r, some := inside[cf]; some && r.Contains(it.Key()) {
				continue
			}
			v, err := it.Value()
			require.NoError(t, err)
			found[cf.String()+string(it.Key())] = string(v)
		}
		require.NoError(t, it.Close())
	}
	return found
}

// Empty regions, empty values and long rows travel too.
func TestOddContentsTravel(t *testing.T) {
	for name, some := range map[string]map[string]string{
		"nothing":       {},
		"empty value":   {"c": ""},
		"a long row":    {"c": string(bytes.Repeat([]byte("long"), 2<<20)), "d": "short"},
		"a long key":    {"c" + string(bytes.Repeat([]byte("k"), 10000)): "v", "d": "w"},
		"shared prefix": {"cccc": "1", "ccccc": "2", "cccccc": "3", "ccd": "4"},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := memdb.New(memdb.Options{}), memdb.New(memdb.Options{})
			want := rows{}
			for k, v := range some {
				_, err := from.Write(put(engine.Raw, k, v))
				require.NoError(t, err)
				if want[engine.Raw] == nil {
					want[engine.Raw] = map[string]string{}
				}
				want[engine.Raw][k] = v
			}
			a, _ := manager(t, 1)
			b, _ := manager(t, 2)
			h := send(t, a, b, build(t, a, from, key))
			_, err := b.Ingest(t.Context(), h, snap.Install{Engine: to})
			require.NoError(t, err)
			require.Equal(t, want, content(t, to))
		})
	}
}

// streamPair joins Send and Receive over channels, as a network would.
type streamPair struct {
	ctx      context.Context // of the stream; ends it on both sides
	accepted chan int64
	chunks   chan []byte
	verdict  chan error
}

func (p *streamPair) Accept(have int64) error {
	p.accepted <- have
	return nil
}

func (p *streamPair) Recv() ([]byte, error) {
	select {
	case c, ok := <-p.chunks:
		if !ok {
			return nil, io.EOF
		}
		return c, nil
	case <-p.ctx.Done():
		return nil, p.ctx.Err()
	}
}

func (p *streamPair) Send(chunk []byte) error {
	select {
	case p.chunks <- bytes.Clone(chunk):
		return nil
	case err := <-p.verdict:
		p.verdict <- err
		return io.EOF
	case <-p.ctx.Done():
		return p.ctx.Err()
	}
}

func (p *streamPair) CloseAndRecv() error {
	close(p.chunks)
	select {
	case err := <-p.verdict:
		return err
	case <-p.ctx.Done():
		return p.ctx.Err()
	}
}

// serve runs Receive as a server's handler would, for each stream that is opened.
func serve(m *snap.Manager, o snap.Offer, got chan<- *snap.Handle) snap.OpenStream {
	return func(ctx context.Context) (snap.SendStream, int64, error) {
		streamCtx, end := context.WithCancel(ctx)
		p := &streamPair{ctx: streamCtx, accepted: make(chan int64, 1), chunks: make(chan []byte), verdict: make(chan error, 1)}
		go func() {
			h, err := m.Receive(streamCtx, o, p)
			if err != nil {
				p.verdict <- &snap.Refused{Err: err}
			} else {
				got <- h
				p.verdict <- nil
			}
			if err != nil {
				end()
			}
		}()
		select {
		case have := <-p.accepted:
			return p, have, nil
		case err := <-p.verdict:
			return nil, 0, err
		}
	}
}

// Send and Receive meet over a stream with goroutines on both sides; Close leaves
// none behind.
func TestSendMeetsReceive(t *testing.T) {
	e := memdb.New(memdb.Options{})
	fill(t, e, seeded(t), 2000, 200)
	a, _ := manager(t, 1)
	b, _ := manager(t, 2)
	h := build(t, a, e, key)
	got := make(chan *snap.Handle, 1)
	require.NoError(t, a.Send(t.Context(), h, 2, serve(b, offer(h.Manifest()), got)))
	require.NoError(t, (<-got).Verify(t.Context()))
	require.NoError(t, a.Close())
	require.NoError(t, b.Close())
	require.ErrorIs(t, b.Close(), snap.ErrClosed)
	_, err := b.Accept(t.Context(), offer(h.Manifest()))
	require.ErrorIs(t, err, snap.ErrClosed)
}

func as[E error](t testing.TB, err error) E {
	t.Helper()
	var typed E
	require.True(t, errors.As(err, &typed), "%v", err)
	return typed
}
