package raw_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var ref = region.Ref{Region: 7, Epoch: region.Epoch{ConfVer: 1, Version: 1}}

func newBackend(t *testing.T) *local.Backend {
	t.Helper()
	e := memdb.New(memdb.Options{})
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	return local.New(e, local.WholeRange(7, 8, 1), 1)
}

func put(key, value string) raw.Write {
	return raw.Write{Entries: []raw.Entry{{Key: []byte(key), Value: []byte(value)}}}
}

func TestRequestsThatCanNeverSucceed(t *testing.T) {
	limits := request.DefaultLimits()
	kv, ctx := raw.New(newBackend(t), raw.Options{}), t.Context()
	long, many := make([]byte, limits.KeyBytes+1), slices.Repeat([][]byte{make([]byte, 200)}, limits.BatchKeys+1)
	write := func(e ...raw.Entry) func() error {
		return func() error { return kv.Write(ctx, ref, raw.Write{Entries: e}) }
	}
	third := raw.Entry{Key: []byte("k"), Value: make([]byte, limits.BatchBytes/3+1)}
	for name, ask := range map[string]func() error{
		"empty key put":    write(raw.Entry{Value: []byte("v")}),
		"empty key delete": write(raw.Entry{Delete: true}),
		"long key":         write(raw.Entry{Key: long}),
		"long value":       write(raw.Entry{Key: []byte("k"), Value: make([]byte, limits.ValueBytes+1)}),
		"large batch":      write(third, third, third),
		"many keys":        write(entries(limits.WriteKeys + 1)...),
		"ttl":              write(raw.Entry{Key: []byte("k"), TTL: raw.MaxTTL + 1}),
		"family":           func() error { return kv.Write(ctx, ref, raw.Write{CF: "lock"}) },
		"get empty key":    func() error { _, _, err := kv.Get(ctx, ref, "", nil); return err },
		"get long key":     func() error { _, _, err := kv.Get(ctx, ref, "", long); return err },
		"get family":       func() error { _, _, err := kv.Get(ctx, ref, "write", []byte("k")); return err },
		"batch get":        func() error { _, err := kv.BatchGet(ctx, ref, "", many); return err },
		"scan family":      func() error { _, err := kv.Scan(ctx, ref, raw.Scan{CF: "x"}); return err },
		"batch scan":       func() error { _, err := kv.BatchScan(ctx, ref, make([]raw.Scan, limits.BatchKeys+1)); return err },
		"delete range":     func() error { return kv.DeleteRange(ctx, ref, "lock", nil, nil) },
		"swap":             func() error { _, err := kv.CompareAndSwap(ctx, ref, raw.Swap{Key: nil}); return err },
		"swap ttl": func() error {
			_, err := kv.CompareAndSwap(ctx, ref, raw.Swap{Key: []byte("k"), TTL: 1 << 63})
			return err
		},
		"checksum": func() error { _, err := kv.Checksum(ctx, ref, make([]raw.Range, limits.BatchKeys+1)); return err },
	} {
		var invalid *request.Invalid
		require.ErrorAs(t, ask(), &invalid, name)
	}
	exact := raw.Entry{Key: make([]byte, limits.KeyBytes), Value: make([]byte, limits.ValueBytes), TTL: raw.MaxTTL}
	require.NoError(t, write(exact)())
	require.NoError(t, write(entries(limits.WriteKeys)...)())
}

// client-rust asks for all keys of a region at once.
func TestBatchGetOfManyShortKeys(t *testing.T) {
	kv := raw.New(newBackend(t), raw.Options{})
	require.NoError(t, kv.Write(t.Context(), ref, raw.Write{Entries: entries(1)}))
	pairs, err := kv.BatchGet(t.Context(), ref, "", slices.Repeat([][]byte{[]byte("k")}, 100_000))
	require.NoError(t, err)
	require.Equal(t, 100_000, len(pairs))
}

func entries(n int) []raw.Entry {
	e := make([]raw.Entry, n)
	for i := range e {
		e[i].Key = []byte("k")
	}
	return e
}

// An answer that does not fit is an error: cut short it would look complete.
func TestLargeAnswersAreErrors(t *testing.T) {
	limits := request.DefaultLimits()
	limits.AnswerBytes = 100
	kv, ctx := raw.New(newBackend(t), raw.Options{Limits: limits}), t.Context()
	var keys [][]byte
	for i := range 30 {
		keys = append(keys, fmt.Appendf(nil, "%04d", i))
		require.NoError(t, kv.Write(ctx, ref, put(string(keys[i]), "v")))
	}
	var large *request.TooLarge
	_, err := kv.Scan(ctx, ref, raw.Scan{Limit: 30})
	require.ErrorAs(t, err, &large)
	_, err = kv.BatchGet(ctx, ref, "", keys)
	require.ErrorAs(t, err, &large)
	got, err := kv.Scan(ctx, ref, raw.Scan{Limit: 20})
	require.NoError(t, err)
	require.Len(t, got, 20)
	got, err = kv.Scan(ctx, ref, raw.Scan{Limit: 25, KeyOnly: true})
	require.NoError(t, err)
	require.Len(t, got, 25)
}

func TestRegionAnswersComeThrough(t *testing.T) {
	b := newBackend(t)
	bounded := local.WholeRange(7, 8, 1)
	bounded.StartKey, bounded.EndKey = []byte("b"), []byte("d")
	b.Change(bounded, 1)
	kv, ctx := raw.New(b, raw.Options{}), t.Context()
	var outside *region.KeyNotInRegion
	_, _, err := kv.Get(ctx, ref, "", []byte("z"))
	require.ErrorAs(t, err, &outside)
	require.ErrorAs(t, kv.Write(ctx, ref, put("a", "v")), &outside)

	var epoch *region.EpochNotMatch
	old := ref
	old.Epoch.Version = 9
	_, err = kv.Scan(ctx, old, raw.Scan{Limit: 1})
	require.ErrorAs(t, err, &epoch)
	require.ErrorAs(t, kv.Write(ctx, old, put("c", "v")), &epoch)
}

// A client that has taken the region [b, d) for another one must not take a part of its range
// for the whole.
func TestRangedCallsOverABorderAreRefused(t *testing.T) {
	b := newBackend(t)
	kv, ctx := raw.New(b, raw.Options{}), t.Context()
	require.NoError(t, kv.Write(ctx, ref, put("b", "v")))
	bounded := local.WholeRange(7, 8, 1)
	bounded.StartKey, bounded.EndKey = []byte("b"), []byte("d")
	b.Change(bounded, 1)
	scan := func(start, end string, reverse bool) error {
		_, err := kv.Scan(ctx, ref, raw.Scan{Start: []byte(start), End: []byte(end), Reverse: reverse, Limit: 9})
		return err
	}
	clear := func(start, end string) error { return kv.DeleteRange(ctx, ref, "", []byte(start), []byte(end)) }
	sum := func(start, end string) error {
		_, err := kv.Checksum(ctx, ref, []raw.Range{{Start: []byte("b")}, {Start: []byte(start), End: []byte(end)}})
		return err
	}
	for name, err := range map[string]error{
		"scan from below": scan("a", "c", false), "scan from the start of all keys": scan("", "c", false), "scan from above": scan("e", "", false),
		"reverse from above": scan("e", "b", true), "reverse from below": scan("a", "", true),
		"delete from below": clear("a", "c"), "delete to above": clear("b", "e"), "delete to the end of all keys": clear("b", ""),
		"checksum from below": sum("a", "c"), "checksum from above": sum("e", ""),
	} {
		require.ErrorAs(t, err, new(*region.KeyNotInRegion), name)
	}
	require.ErrorAs(t, scan("", "b", true), new(*request.Invalid), "reverse from the end of all keys")
	for name, err := range map[string]error{
		"scan": scan("b", "z", false), "scan at the end": scan("d", "z", false), "reverse": scan("d", "a", true), "reverse at the start": scan("b", "a", true), "checksum": sum("b", ""),
	} {
		require.NoError(t, err, name)
	}
	_, found, err := kv.Get(ctx, ref, "", []byte("b"))
	require.NoError(t, err)
	require.True(t, found)
	require.NoError(t, clear("b", "d"))
}

func TestDamagedValueIsAnError(t *testing.T) {
	e := memdb.New(memdb.Options{})
	defer func() { require.NoError(t, e.Close()) }()
	var b engine.Batch
	b.Put(engine.Raw, []byte("k"), []byte{0x77})
	_, err := e.Write(&b)
	require.NoError(t, err)
	kv := raw.New(local.New(e, local.WholeRange(7, 8, 1), 1), raw.Options{})
	var corrupt *engine.Corrupt
	_, _, err = kv.Get(t.Context(), ref, "", []byte("k"))
	require.ErrorAs(t, err, &corrupt)
	_, err = kv.Scan(t.Context(), ref, raw.Scan{Limit: 1})
	require.ErrorAs(t, err, &corrupt)
}

// Counting up by compare-and-swap from many goroutines loses no step.
func TestSwapsAreExact(t *testing.T) {
	kv, ctx := raw.New(newBackend(t), raw.Options{}), t.Context()
	const workers, steps = 8, 50
	var done sync.WaitGroup
	for range workers {
		done.Go(func() {
			for n := 0; n < steps; {
				value, found, err := kv.Get(ctx, ref, "", []byte("n"))
				if err != nil {
					t.Error(err)
					return
				}
				now, _ := strconv.Atoi(string(value)) // absent counts as 0
				got, err := kv.CompareAndSwap(ctx, ref, raw.Swap{
					Key: []byte("n"), Value: strconv.AppendInt(nil, int64(now+1), 10), Previous: value, PreviousMissing: !found,
				})
				if err != nil {
					t.Error(err)
					return
				}
				if got.Done {
					n++
				}
			}
		})
	}
	done.Wait()
	value, _, err := kv.Get(ctx, ref, "", []byte("n"))
	require.NoError(t, err)
	require.Equal(t, strconv.Itoa(workers*steps), string(value))
}

// between runs a hook after each snapshot, and can hold writes back.
type between struct {
	backend.Backend
	afterSnapshot func()
	hold          chan struct{}
	submitted     atomic.Int32
}

func (b *between) Snapshot(ctx context.Context, r region.Ref, o backend.Read) (backend.Snapshot, error) {
	s, err := b.Backend.Snapshot(ctx, r, o)
	if b.afterSnapshot != nil {
		b.afterSnapshot()
	}
	return s, err
}

func (b *between) Submit(r region.Ref, w *backend.Write, done func(error)) {
	b.submitted.Add(1)
	go func() {
		if b.hold != nil {
			<-b.hold
		}
		b.Backend.Submit(r, w, done)
	}()
}

func TestSwapIsRefusedInAnotherTerm(t *testing.T) {
	under := newBackend(t)
	term := uint64(1)
	b := &between{Backend: under}
	b.afterSnapshot = func() { term++; under.Change(local.WholeRange(7, 8, 1), term) }
	var stale *region.StaleCommand
	_, err := raw.New(b, raw.Options{}).CompareAndSwap(t.Context(), ref, raw.Swap{Key: []byte("k"), PreviousMissing: true})
	require.ErrorAs(t, err, &stale)
}

// A caller who gives up learns that the outcome is open, and nobody may decide
// on that key before it is known.
func TestAbandonedSwapKeepsItsLatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &between{Backend: newBackend(t), hold: make(chan struct{})}
		kv := raw.New(b, raw.Options{})
		swap := func(ctx context.Context, value string) (raw.Swapped, error) {
			return kv.CompareAndSwap(ctx, ref, raw.Swap{Key: []byte("k"), Value: []byte(value), PreviousMissing: true})
		}
		ctx, cancel := context.WithCancel(t.Context())
		first, second := make(chan error, 1), make(chan raw.Swapped, 1)
		go func() { _, err := swap(ctx, "first"); first <- err }()
		synctest.Wait()
		cancel()
		var open *region.Undetermined
		require.ErrorAs(t, <-first, &open)

		go func() {
			got, err := swap(t.Context(), "second")
			if err != nil {
				t.Error(err)
			}
			second <- got
		}()
		synctest.Wait()
		require.Empty(t, second)
		close(b.hold)
		got := <-second
		require.False(t, got.Done)
		require.Equal(t, "first", string(got.Previous))
	})
}

// plainWrites are the two ways to write the key k.
var plainWrites = map[string]func(context.Context, *raw.KV, string) error{
	"alone": func(ctx context.Context, kv *raw.KV, value string) error { return kv.Write(ctx, ref, put("k", value)) },
	"joined": func(ctx context.Context, kv *raw.KV, value string) error {
		joined, done := kv.Join(), make(chan error, 1)
		if err := joined.Add("", put("k", value).Entries[0]); err != nil {
			return err
		}
		joined.Submit(ctx, ref, func(err error) { done <- err })
		return <-done
	},
}

func TestSwapWaitsForPlainWritesThatShareItsKey(t *testing.T) {
	for name, write := range plainWrites {
		synctest.Test(t, func(t *testing.T) {
			b := &between{Backend: newBackend(t), hold: make(chan struct{})}
			kv := raw.New(b, raw.Options{})
			var all sync.WaitGroup
			for range 2 {
				all.Go(func() { assert.NoError(t, write(t.Context(), kv, "put"), name) })
			}
			synctest.Wait()
			require.EqualValues(t, 2, b.submitted.Load(), "%s: plain writes do not wait for each other", name)

			var got raw.Swapped
			all.Go(func() {
				var err error
				got, err = kv.CompareAndSwap(t.Context(), ref, raw.Swap{Key: []byte("k"), Value: []byte("swap"), PreviousMissing: true})
				assert.NoError(t, err, name)
			})
			synctest.Wait()
			close(b.hold)
			all.Wait()
			require.Equal(t, raw.Swapped{Previous: []byte("put")}, got, name)
		})
	}
}

func TestEndOfContextBeforeTheWriteIsNoWrite(t *testing.T) {
	kv := raw.New(newBackend(t), raw.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := kv.CompareAndSwap(ctx, ref, raw.Swap{Key: []byte("k"), PreviousMissing: true})
	require.ErrorIs(t, err, context.Canceled)
	var open *region.Undetermined
	require.False(t, errors.As(err, &open))
	err = kv.Write(ctx, ref, put("k", "v"))
	require.ErrorIs(t, err, context.Canceled)
	require.False(t, errors.As(err, &open))
}

func TestScanOverManyRows(t *testing.T) {
	kv, ctx := raw.New(newBackend(t), raw.Options{}), t.Context()
	const rows = 12_000
	for from := 0; from < rows; from += 1000 {
		var w raw.Write
		for i := from; i < from+1000; i++ {
			w.Entries = append(w.Entries, raw.Entry{Key: fmt.Appendf(nil, "%05d", i), Value: make([]byte, i%700)})
		}
		require.NoError(t, kv.Write(ctx, ref, w))
	}
	for _, reverse := range []bool{false, true} {
		got, err := kv.Scan(ctx, ref, raw.Scan{Limit: 10240, Reverse: reverse})
		require.NoError(t, err)
		require.Len(t, got, 10240)
		for i, p := range got {
			n := i
			if reverse {
				n = rows - 1 - i
			}
			require.Equal(t, fmt.Sprintf("%05d", n), string(p.Key))
			require.Len(t, p.Value, n%700)
		}
	}
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_, err := kv.Scan(cancelled, ref, raw.Scan{Limit: 10240})
	require.ErrorIs(t, err, context.Canceled)
}
