package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestPointOperations(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 3, "m")
	c := f.client(client.Options{})

	_, found, err := c.Get(ctx, []byte("a"))
	require.NoError(t, err)
	require.False(t, found)

	require.NoError(t, c.Put(ctx, []byte("a"), []byte("1")))
	require.NoError(t, c.Put(ctx, []byte("z"), nil))
	v, found, err := c.Get(ctx, []byte("a"))
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, "1", string(v))
	v, found, err = c.Get(ctx, []byte("z"))
	require.NoError(t, err)
	require.True(t, found, "an empty value is a value")
	require.Equal(t, []byte{}, v)

	ttl, found, err := c.GetKeyTTL(ctx, []byte("a"))
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, 7*time.Second, ttl)

	swap, err := c.CompareAndSwap(ctx, []byte("a"), []byte("2"), []byte("3"), 0)
	require.NoError(t, err)
	require.Equal(t, client.Swap{Previous: []byte("1")}, swap)
	swap, err = c.CompareAndSwap(ctx, []byte("n"), nil, []byte("new"), 0)
	require.NoError(t, err)
	require.Equal(t, client.Swap{Swapped: true}, swap)

	require.NoError(t, c.Delete(ctx, []byte("a")))
	_, found, err = c.Get(ctx, []byte("a"))
	require.NoError(t, err)
	require.False(t, found)

	var refused *client.Refused
	require.ErrorAs(t, c.Put(ctx, nil, []byte("v")), &refused)
	require.ErrorAs(t, c.PutTTL(ctx, []byte("k"), nil, -time.Second), &refused)
	require.ErrorAs(t, c.Put(ctx, []byte("k"), make([]byte, 33<<20)), &refused)
}

// Batches and scans over many regions equal a map, also while regions split.
func TestRangesMatchAMap(t *testing.T) {
	f := newFake(t, 3, "k020", "k050", "k051", "k090")
	rangesMatchAMap(withTimeout(t), t, f.client(client.Options{}), f.split)
}

func rangesMatchAMap(ctx context.Context, t *testing.T, c *client.Client, split func(key string)) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))

	model := map[string]string{}
	var pairs []client.Pair
	var keys [][]byte
	for range 3000 {
		k, v := fmt.Sprintf("k%03d%d", rnd.IntN(100), rnd.IntN(50)), fmt.Sprintf("v%d", rnd.IntN(1e6))
		model[k] = v
		pairs = append(pairs, client.Pair{Key: []byte(k), Value: []byte(v)})
		keys = append(keys, []byte(k))
	}
	require.NoError(t, c.BatchPut(ctx, pairs, 0))
	for _, at := range []string{"k010", "k0605", "k077"} {
		split(at)
		check(ctx, t, rnd, c, model)
	}

	values, err := c.BatchGet(ctx, append(keys, []byte("none")))
	require.NoError(t, err)
	for i, k := range keys {
		require.Equal(t, model[string(k)], string(values[i]))
	}
	require.Nil(t, values[len(keys)])

	sum, err := c.Checksum(ctx, []byte("k01"), []byte("k08"))
	require.NoError(t, err)
	require.Equal(t, uint64(len(expect(model, client.Scan{From: []byte("k01"), To: []byte("k08")}))), sum.Pairs)

	split("k045")
	require.NoError(t, c.DeleteRange(ctx, []byte("k03"), []byte("k06")))
	for k := range model {
		if k >= "k03" && k < "k06" {
			delete(model, k)
		}
	}
	require.NoError(t, c.BatchDelete(ctx, keys[:100]))
	for _, k := range keys[:100] {
		delete(model, string(k))
	}
	check(ctx, t, rnd, c, model)
	require.NoError(t, c.DeleteRange(ctx, nil, nil))
	check(ctx, t, rnd, c, map[string]string{})
}

func check(ctx context.Context, t *testing.T, rnd *rand.Rand, c *client.Client, model map[string]string) {
	t.Helper()
	bound := func() []byte {
		if rnd.IntN(4) == 0 {
			return nil
		}
		return fmt.Appendf(nil, "k%03d", rnd.IntN(100))
	}
	for range 20 {
		s := client.Scan{From: bound(), To: bound(), Limit: rnd.IntN(3) * rnd.IntN(1500), Reverse: rnd.IntN(2) == 0, KeyOnly: rnd.IntN(3) == 0}
		pairs, err := c.Scan(ctx, s)
		require.NoError(t, err)
		want := expect(model, s)
		require.Len(t, pairs, len(want), "%+v", s)
		for i, p := range pairs {
			require.Equal(t, want[i], string(p.Key))
			if s.KeyOnly {
				require.Nil(t, p.Value)
			} else {
				require.Equal(t, model[want[i]], string(p.Value))
			}
		}
	}
}

func expect(model map[string]string, s client.Scan) []string {
	var keys []string
	for k := range model {
		if k >= string(s.From) && (len(s.To) == 0 || k < string(s.To)) {
			keys = append(keys, k)
		}
	}
	sort.Strings(keys)
	if s.Reverse {
		sort.Sort(sort.Reverse(sort.StringSlice(keys)))
	}
	if s.Limit > 0 && len(keys) > s.Limit {
		keys = keys[:s.Limit]
	}
	return keys
}

func TestScanAsksForLessWhenThePageIsTooLarge(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	c := f.client(client.Options{})
	for i := range 40 {
		require.NoError(t, c.Put(ctx, fmt.Appendf(nil, "k%02d", i), make([]byte, 10<<10)))
	}
	pairs, err := c.Scan(ctx, client.Scan{})
	require.NoError(t, err)
	require.Len(t, pairs, 40)

	require.NoError(t, c.Put(ctx, []byte("k99"), make([]byte, scanCap)))
	_, err = c.Scan(ctx, client.Scan{})
	var refused *client.Refused
	require.ErrorAs(t, err, &refused)
}

// Requests that are under way together travel together.
func TestRequestsShareFrames(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	c := f.client(client.Options{})
	var wg sync.WaitGroup
	for i := range 64 {
		wg.Go(func() {
			for j := range 50 {
				k := fmt.Appendf(nil, "k%d-%d", i, j)
				if err := c.Put(ctx, k, k); err != nil {
					t.Error(err)
				}
				if v, _, err := c.Get(ctx, k); err != nil || string(v) != string(k) {
					t.Errorf("%s: %q %v", k, v, err)
				}
			}
		})
	}
	wg.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	require.LessOrEqual(t, f.lookups, 4, "the look-ups that may run at once serve all 64 callers")
	require.Less(t, f.stores[1].frames, 6400)
	require.Greater(t, f.stores[1].biggest, 1)
}

func TestLeaderIsFollowed(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 3)
	c := f.client(client.Options{})
	require.NoError(t, c.Put(ctx, []byte("a"), []byte("1")))
	for _, store := range []uint64{2, 3, 1} {
		f.move(100, store)
		require.NoError(t, c.Put(ctx, []byte("a"), []byte("2")))
	}
	require.Equal(t, 1, f.lookups, "hints are enough")
}

// Each obstacle is waited out and the write then succeeds.
func TestObstaclesAreOvercome(t *testing.T) {
	testlength.SkipIfShort(t)
	for name, e := range map[string]*errorpb.Error{
		"no leader":       {NotLeader: &errorpb.NotLeader{}},
		"unknown leader":  {NotLeader: &errorpb.NotLeader{Leader: &metapb.Peer{Id: 77}}},
		"busy":            {ServerIsBusy: &errorpb.ServerIsBusy{Reason: "full", BackoffMs: 3}},
		"stale command":   {StaleCommand: &errorpb.StaleCommand{}},
		"not found":       {RegionNotFound: &errorpb.RegionNotFound{}},
		"key not in":      {KeyNotInRegion: &errorpb.KeyNotInRegion{}},
		"store":           {StoreNotMatch: &errorpb.StoreNotMatch{}},
		"peer":            {MismatchPeerId: &errorpb.MismatchPeerId{}},
		"epoch, no hint":  {EpochNotMatch: &errorpb.EpochNotMatch{}},
		"read index":      {ReadIndexNotReady: &errorpb.ReadIndexNotReady{}},
		"merging":         {ProposalInMergingMode: &errorpb.ProposalInMergingMode{}},
		"disk full":       {DiskFull: &errorpb.DiskFull{}},
		"not initialized": {RegionNotInitialized: &errorpb.RegionNotInitialized{}},
		"witness":         {IsWitness: &errorpb.IsWitness{}},
		"recovery":        {RecoveryInProgress: &errorpb.RecoveryInProgress{}},
		"only a text":     {Message: "closing"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := withTimeout(t)
			f := newFake(t, 3)
			left := 3
			f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error {
				if left == 0 {
					return nil
				}
				left--
				return e
			}
			c := f.client(client.Options{Env: hasty{env.Real()}})
			require.NoError(t, c.Put(ctx, []byte("a"), []byte("1")))
			require.Zero(t, left)
		})
	}
}

// hasty does not sleep, but its clock believes it did.
type hasty struct{ env.Env }

func (hasty) Sleep(ctx context.Context, _ time.Duration) error { return ctx.Err() }

func TestRefusalsAreFinal(t *testing.T) {
	for name, e := range map[string]*errorpb.Error{
		"too large": {Message: "too large", RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{}},
		"flashback": {FlashbackInProgress: &errorpb.FlashbackInProgress{}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t, 1)
			f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error { return e }
			var refused *client.Refused
			require.ErrorAs(t, f.client(client.Options{}).Put(withTimeout(t), []byte("a"), nil), &refused)
		})
	}
}

// Two stores that name each other as leader are not asked in a hot loop.
func TestPingPongEndsWithTheBudget(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 2)
	asked := 0
	f.mishap = func(store uint64, ctx *kvrpcpb.Context, _ bool) *errorpb.Error {
		asked++
		other := f.regions[0].Peers[2-store]
		return &errorpb.Error{Message: "not me", NotLeader: &errorpb.NotLeader{Leader: other}}
	}
	c := f.client(client.Options{Budget: 200 * time.Millisecond})
	var unavailable *client.Unavailable
	require.ErrorAs(t, c.Put(ctx, []byte("a"), nil), &unavailable)
	require.False(t, client.IsOutcomeUnknown(unavailable))
	require.Less(t, asked, 100)
}

// A store that is behind in its epoch gets time; it does not replace what we know.
func TestOlderEpochIsWaitedFor(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	c := f.client(client.Options{})
	old := f.regions[0]
	f.split("m")
	require.NoError(t, c.Put(ctx, []byte("a"), nil))
	left := 3
	f.mu.Lock()
	f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error {
		if left--; left < 0 {
			return nil
		}
		return &errorpb.Error{EpochNotMatch: &errorpb.EpochNotMatch{CurrentRegions: []*metapb.Region{old}}}
	}
	f.mu.Unlock()
	require.NoError(t, c.Put(ctx, []byte("a"), nil))
	require.NoError(t, c.Put(ctx, []byte("z"), nil))
}

// A write that was sent and not answered is unknown; a read is tried again.
func TestLostAnswers(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	f.swallow = func(uint64, bool) bool { return true }
	c := f.client(client.Options{Patience: 40 * time.Millisecond})
	err := c.Put(ctx, []byte("a"), []byte("1"))
	require.True(t, client.IsOutcomeUnknown(err), "%v", err)

	left := 2
	f.mu.Lock()
	f.swallow = func(_ uint64, write bool) bool {
		if !write && left > 0 {
			left--
			return true
		}
		return false
	}
	f.mu.Unlock()
	v, _, err := c.Get(ctx, []byte("a"))
	require.NoError(t, err)
	require.Equal(t, "1", string(v))
}

// A stream that ends in good order has answered what it took: the rest is sent
// again. After any other end nobody knows.
func TestOnlyAStreamThatEndsWellIsTrusted(t *testing.T) {
	for name, c := range map[string]struct {
		with    error
		unknown bool
	}{
		"in good order": {nil, false},
		"broken":        {status.Error(codes.Unavailable, "gone"), true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t, 1)
			left := 2
			f.hangUp = func(uint64) (bool, error) { left--; return left >= 0, c.with }
			err := f.client(client.Options{Env: hasty{env.Real()}}).Put(withTimeout(t), []byte("a"), []byte("1"))
			require.Equal(t, c.unknown, client.IsOutcomeUnknown(err), "%v", err)
			if !c.unknown {
				require.NoError(t, err)
			}
		})
	}
}

func TestUndeterminedIsUnknown(t *testing.T) {
	for name, e := range map[string]*errorpb.Error{
		"by field": {Message: "?", XXX_unrecognized: []byte{0xb2, 0x01, 0x00}},
		"by text":  {Message: "region 1: outcome undetermined: stepped down"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t, 1)
			f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error { return e }
			err := f.client(client.Options{}).Delete(withTimeout(t), []byte("a"))
			require.True(t, client.IsOutcomeUnknown(err), "%v", err)
		})
	}
}

func TestCanceledWriteIsUnknownOnlyIfItWasSent(t *testing.T) {
	f := newFake(t, 1)
	reached := make(chan struct{}, 1)
	f.swallow = func(uint64, bool) bool { reached <- struct{}{}; return true }
	c := f.client(client.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-reached; cancel() }()
	err := c.Put(ctx, []byte("a"), []byte("1"))
	require.True(t, client.IsOutcomeUnknown(err), "%v", err)
	require.ErrorIs(t, err, context.Canceled)

	err = c.Put(ctx, []byte("a"), []byte("1"))
	var canceled *client.Canceled
	require.ErrorAs(t, err, &canceled)
	require.ErrorIs(t, err, context.Canceled)
}

// A store dies and its regions are led elsewhere: reads and writes go on.
func TestDeadStoreIsLeftBehind(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 3)
	c := f.client(client.Options{})
	require.NoError(t, c.Put(ctx, []byte("a"), []byte("1")))
	f.stores[1].server.Stop()
	f.move(100, 2)
	if err := c.Put(ctx, []byte("a"), []byte("2")); err != nil {
		require.True(t, client.IsOutcomeUnknown(err), "%v", err)
		require.NoError(t, c.Put(ctx, []byte("a"), []byte("2")))
	}
	swap, err := c.CompareAndSwap(ctx, []byte("a"), []byte("2"), []byte("3"), 0)
	require.NoError(t, err)
	require.True(t, swap.Swapped)
}

// A store that takes requests and answers none, as a stopped process does, is left
// behind too: one operation waits in vain, the next asks elsewhere.
func TestSilentStoreIsLeftBehind(t *testing.T) {
	for name, patience := range map[string]time.Duration{"until the patience ends": 40 * time.Millisecond, "until the context ends": time.Hour} {
		for what, op := range map[string]func(context.Context, *client.Client) error{
			"read":  func(ctx context.Context, c *client.Client) error { _, _, err := c.Get(ctx, []byte("a")); return err },
			"write": func(ctx context.Context, c *client.Client) error { return c.Put(ctx, []byte("a"), []byte("2")) },
		} {
			t.Run(what+" "+name, func(t *testing.T) {
				f := newFake(t, 3)
				c := f.client(client.Options{Patience: patience})
				require.NoError(t, c.Put(withTimeout(t), []byte("a"), []byte("1")))
				asked := 0
				f.mu.Lock()
				f.swallow = func(store uint64, _ bool) bool {
					if store == 1 {
						asked++
					}
					return store == 1
				}
				f.mu.Unlock()
				f.move(100, 2)
				short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				_ = op(short, c) // in vain, unless a read has gone on elsewhere
				require.NoError(t, op(withTimeout(t), c))
				require.Equal(t, 1, asked)
			})
		}
	}
}

// A compare-and-swap that found no connection has certainly not happened, so it
// is repeated elsewhere.
func TestUnreachedSwapIsRepeated(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 2)
	f.stores[1].server.Stop()
	c := f.client(client.Options{Env: hasty{env.Real()}})
	moved := sync.OnceFunc(func() { f.move(100, 2) })
	f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error {
		go moved()
		return nil
	}
	swap, err := c.CompareAndSwap(ctx, []byte("a"), nil, []byte("3"), 0)
	require.NoError(t, err)
	require.True(t, swap.Swapped)
}

// A store that comes back at another address is found there.
func TestMovedStoreIsFound(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	c := f.client(client.Options{})
	require.NoError(t, c.Put(ctx, []byte("a"), []byte("1")))
	f.stores[1].server.Stop()
	f.mu.Lock()
	f.start(1)
	f.mu.Unlock()
	v, _, err := c.Get(ctx, []byte("a"))
	require.NoError(t, err)
	require.Equal(t, "1", string(v))
}

// The client learns of a new address while a write is on its way to the old one.
func TestNewAddressLeavesWritesTheirAnswers(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	c := f.client(client.Options{Silence: time.Hour})
	f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error {
		f.start(1)
		f.mu.Unlock()
		defer f.mu.Lock()
		assert.NoError(t, client.Resolve(ctx, c, 1))
		return nil
	}
	require.NoError(t, c.Put(ctx, []byte("a"), []byte("1")))
}

func TestSchedulerOutageIsBounded(t *testing.T) {
	f := newFake(t, 1)
	f.down = true
	c := f.client(client.Options{Budget: 300 * time.Millisecond})
	_, _, err := c.Get(withTimeout(t), []byte("a"))
	var unavailable *client.Unavailable
	require.ErrorAs(t, err, &unavailable)
}

func TestClosedClient(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 1)
	f.swallow = func(uint64, bool) bool { return true }
	c := f.client(client.Options{})
	outcome := make(chan error, 1)
	go func() { _, _, err := c.Get(ctx, []byte("a")); outcome <- err }()
	wait.Until(t, "the store has the request", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.stores[1].frames > 0
	})
	c.Close()
	require.ErrorIs(t, <-outcome, client.ErrClosed)
	if err := c.Put(ctx, []byte("a"), nil); !errors.Is(err, client.ErrClosed) {
		t.Fatal(err)
	}
	c.Close()
}

// Every call of a closed client returns at once, also one that waits for the scheduler just
// then. A closed connection to the scheduler answers like one that is down.
func TestCallsEndWithTheirClient(t *testing.T) {
	ctx := withTimeout(t)
	a, z := []byte("a"), []byte("z")
	calls := map[string]func(c *client.Client) error{
		"get":              func(c *client.Client) error { _, _, err := c.Get(ctx, a); return err },
		"put":              func(c *client.Client) error { return c.Put(ctx, a, a) },
		"delete":           func(c *client.Client) error { return c.Delete(ctx, a) },
		"time to live":     func(c *client.Client) error { _, _, err := c.GetKeyTTL(ctx, a); return err },
		"compare and swap": func(c *client.Client) error { _, err := c.CompareAndSwap(ctx, a, nil, a, 0); return err },
		"batch get":        func(c *client.Client) error { _, err := c.BatchGet(ctx, [][]byte{a, z}); return err },
		"batch put":        func(c *client.Client) error { return c.BatchPut(ctx, []client.Pair{{Key: a}, {Key: z}}, 0) },
		"batch delete":     func(c *client.Client) error { return c.BatchDelete(ctx, [][]byte{a, z}) },
		"scan":             func(c *client.Client) error { _, err := c.Scan(ctx, client.Scan{}); return err },
		"scan in reverse":  func(c *client.Client) error { _, err := c.Scan(ctx, client.Scan{Reverse: true}); return err },
		"delete range":     func(c *client.Client) error { return c.DeleteRange(ctx, nil, nil) },
		"checksum":         func(c *client.Client) error { _, err := c.Checksum(ctx, nil, nil); return err },
		"view":             func(c *client.Client) error { return c.View(ctx, func(*client.Tx) error { return nil }) },
		"update":           func(c *client.Client) error { return c.Update(ctx, func(tx *client.Tx) error { return tx.Put(a, a) }) },
	}
	for _, when := range []string{"before the end", "after the end", "after the end, with regions known"} {
		f := newFake(t, 2, "m")
		c := f.client(client.Options{})
		if when == "after the end, with regions known" {
			_, err := c.BatchGet(ctx, [][]byte{a, z})
			require.NoError(t, err)
		}
		f.mu.Lock()
		f.down = true
		f.mu.Unlock()
		if when != "before the end" {
			c.Close()
		}
		ended := make(chan string, len(calls))
		for name, call := range calls {
			go func() { ended <- fmt.Sprint(name, ": ", call(c)) }()
		}
		if when == "before the end" {
			f.await(len(calls) / 2) // look-ups: most calls wait for the next one
			c.Close()
		}
		late := time.After(2 * time.Second)
		for range calls {
			select {
			case outcome := <-ended:
				require.Contains(t, outcome, ": "+client.ErrClosed.Error(), when)
			case <-late:
				t.Fatalf("%s: a call has not returned", when)
			}
		}
	}
}

// Of the errors of a batch the one that leaves an outcome open is told, also
// when another part failed before it.
func TestOpenOutcomeOfABatchIsTold(t *testing.T) {
	f := newFake(t, 2, "m")
	c := f.client(client.Options{Patience: time.Second})
	waiting, refused := false, false
	f.swallow = func(store uint64, _ bool) bool { waiting = waiting || store == 1; return store == 1 }
	f.mishap = func(store uint64, _ *kvrpcpb.Context, _ bool) *errorpb.Error {
		switch {
		case store == 1:
			return nil
		case !waiting:
			return &errorpb.Error{Message: "busy", ServerIsBusy: &errorpb.ServerIsBusy{}}
		}
		refused = true
		return &errorpb.Error{Message: "too large", RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{}}
	}
	large := make([]byte, 1<<20) // each pair is a part of its own
	pairs := []client.Pair{{Key: []byte("a"), Value: large}, {Key: []byte("z"), Value: large}}
	err := c.BatchPut(withTimeout(t), pairs, 0)
	require.True(t, client.IsOutcomeUnknown(err), "%v", err)

	f.mu.Lock()
	require.True(t, refused)
	f.swallow = nil
	f.mu.Unlock()
	var final *client.Refused
	require.ErrorAs(t, c.BatchPut(withTimeout(t), pairs, 0), &final)
}
