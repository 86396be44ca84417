package txn_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	kvrequest "github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Faults that other stores had with optimistic transactions, and what keeps them out here.
// "Random" is TestTransactionsAgreeWithModel: every command comes again, late, and in any
// order, and each answer is the model's.
//
//	a rollback is forgotten, and the transaction comes back       random: what clients were told
//	two prewrites of a key both succeed                           TestSecondPrewriteSeesTheFirst
//	a prewrite is applied after another leader has written        TestPrewriteEndsWithItsTerm
//	the lock of an abandoned prewrite is lost                     TestAbandonedPrewriteStillLocks
//	a batch or a scan looks at the lock of one key only           TestLockIsMetAtEveryPosition
//	a prewrite that comes after its commit is a conflict          random: "again"
//	a prewrite that comes late takes another's version for its own, or a rollback for a
//	conflict                                                      random: "again", "rollback"
//	a scan of locks misses some, or lists one twice               TestLocksAreScannedUnderWrites
//	a long value is missing                                       random: holds reads every one
//	one request leaves locks of a large transaction behind        TestManyLocksAreResolvedAtOnce
//	a latch, or room for answers, is never given back             TestCommandsEndAtEveryStep
//	a time of the future ends the store, or lifts commit times    TestTimesOfTheFutureAreRefused

func write(start uint64, keys ...string) percolator.Prewrite {
	p := percolator.Prewrite{Start: start, Primary: []byte(keys[0]), TTL: 1000}
	for _, key := range keys {
		p.Mutations = append(p.Mutations, percolator.Mutation{Key: []byte(key), Value: fmt.Append(nil, start)})
	}
	return p
}

// The view that a prewrite decides from is taken after the latches.
func TestSecondPrewriteSeesTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoth(t)
		b.hold = true
		var first, second error
		go func() { first = errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "a", "k"))) }()
		synctest.Wait()
		go func() { second = errOf(b.kv.Prewrite(t.Context(), b.ref, write(11, "k", "z"))) }()
		synctest.Wait()
		require.Len(t, b.held, 1, "the second one waits")
		b.held[0]()
		synctest.Wait()
		require.NoError(t, first)
		require.Len(t, b.held, 1)
		require.ErrorAs(t, second, new(percolator.KeyErrors))
		require.Equal(t, `"k" locked by 10 at "a", kind 1, ttl 1000, size 0, min 0`, show(second))
	})
}

// A prewrite decides from a view of one term. In a later term, it is not applied: another
// leader may have changed the key.
func TestPrewriteEndsWithItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoth(t)
		b.hold = true
		var err error
		go func() { err = errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "k"))) }()
		synctest.Wait()
		b.local[b.ref.Region].Change(b.regions[0], 2)
		b.held[0]()
		synctest.Wait()
		require.ErrorAs(t, err, new(*region.StaleCommand))
		require.Zero(t, b.engine.LastSeq())
	})
}

// A client leaves while its prewrite is being replicated. The keys stay latched until it
// is applied, and then the lock is there for all.
func TestAbandonedPrewriteStillLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoth(t)
		b.hold = true
		ctx, cancel := context.WithCancel(t.Context())
		var first, second error
		go func() { first = errOf(b.kv.Prewrite(ctx, b.ref, write(10, "k"))) }()
		synctest.Wait()
		cancel()
		synctest.Wait()
		require.ErrorAs(t, first, new(*region.Undetermined))

		go func() { second = errOf(b.kv.Prewrite(t.Context(), b.ref, write(11, "k"))) }()
		synctest.Wait()
		require.Len(t, b.held, 1, "the second one waits")
		b.held[0]()
		synctest.Wait()
		require.ErrorAs(t, second, new(percolator.KeyErrors))
		_, _, err := b.kv.Get(t.Context(), b.ref, txn.Read{At: 20}, []byte("k"))
		require.ErrorAs(t, err, new(*percolator.Locked))
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "k"))), "it has succeeded before")
	})
}

func TestLockIsMetAtEveryPosition(t *testing.T) {
	keys := []string{"a", "b", "c", "d", "e"}
	var all [][]byte
	for _, key := range keys {
		all = append(all, []byte(key))
	}
	for set := range 1 << len(keys) { // of locked keys
		b := newBoth(t)
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, keys...))))
		_, err := b.kv.Commit(t.Context(), b.ref, 10, 11, all)
		require.NoError(t, err)
		for i, key := range keys {
			if set>>i&1 == 1 {
				require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(20, key))))
			}
		}

		batch, err := b.kv.BatchGet(t.Context(), b.ref, txn.Read{At: 30}, all)
		require.NoError(t, err)
		scan, err := b.kv.Scan(t.Context(), b.ref, txn.Read{At: 30}, txn.Scan{Limit: 10})
		require.NoError(t, err)
		back, err := b.kv.Scan(t.Context(), b.ref, txn.Read{At: 30}, txn.Scan{Limit: 10, Reverse: true})
		require.NoError(t, err)
		slices.Reverse(back)
		for _, pairs := range [][]txn.Pair{batch, scan, back} {
			require.Len(t, pairs, len(keys))
			for i, p := range pairs {
				require.Equal(t, keys[i], string(p.Key))
				require.Equal(t, set>>i&1 == 1, p.Locked != nil)
			}
		}
	}
}

func TestManyLocksAreResolvedAtOnce(t *testing.T) {
	b := newBoth(t)
	const all, each = 20_000, 1000
	for n := 0; n < all; n += each {
		keys := make([]string, each)
		for i := range keys {
			keys[i] = fmt.Sprintf("%06d", n+i)
		}
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, keys...))))
	}
	require.NoError(t, b.kv.ResolveLocks(t.Context(), b.ref, []txn.Resolution{{Start: 10, Commit: 11}}, nil))
	locks, err := b.kv.ScanLocks(t.Context(), b.ref, percolator.Newest, nil, nil, 0)
	require.NoError(t, err)
	require.Empty(t, locks)
	found := 0
	for from := []byte(nil); ; {
		pairs, err := b.kv.Scan(t.Context(), b.ref, txn.Read{At: 12}, txn.Scan{Start: from, Limit: 5000, KeyOnly: true})
		require.NoError(t, err)
		if found += len(pairs); len(pairs) < 5000 {
			break
		}
		from = append(pairs[len(pairs)-1].Key, 0)
	}
	require.Equal(t, all, found)
}

// While a client locks and unlocks keys, a scan lists every lock that stays, each once and
// in order.
func TestLocksAreScannedUnderWrites(t *testing.T) {
	b := newBoth(t)
	var stay []string
	for i := range 50 {
		stay = append(stay, fmt.Sprintf("%02d", i))
	}
	require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, stay...))))
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for start := uint64(11); ctx.Err() == nil; start++ {
			keys := []string{fmt.Sprintf("%02d+", start%50), fmt.Sprintf("%02d+", (start+25)%50)}
			if err := errOf(b.kv.Prewrite(t.Context(), b.ref, write(start, keys...))); err != nil {
				t.Error(err)
			}
			if err := b.kv.ResolveLocks(t.Context(), b.ref, []txn.Resolution{{Start: start}}, nil); err != nil {
				t.Error(err)
			}
		}
	})
	for range 300 {
		locks, err := b.kv.ScanLocks(t.Context(), b.ref, percolator.Newest, nil, nil, 0)
		require.NoError(t, err)
		var stayed []string
		for i, l := range locks {
			if i > 0 {
				require.Negative(t, bytes.Compare(locks[i-1].Key, l.Key))
			}
			if l.Lock.Start == 10 {
				stayed = append(stayed, string(l.Key))
			}
		}
		require.Equal(t, stay, stayed)
	}
	stop()
	writer.Wait()
}

// ending is a context that ends when it is looked at for the n-th time.
type ending struct {
	context.Context
	mu   sync.Mutex
	n    int
	done chan struct{}
}

func (e *ending) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.n--; e.n == 0 {
		close(e.done)
	}
	if e.n <= 0 {
		return context.Canceled
	}
	return nil
}

func (e *ending) Done() <-chan struct{} { return e.done }

// room counts the bytes of answers.
type room struct{ taken int }

func (r *room) Take(n int) error { r.taken += n; return nil }
func (r *room) Give(n int)       { r.taken -= n }

// Every command ends at every step, because its client leaves or the region's leader does.
// Then nothing is held any more, and the command succeeds when it comes again.
func TestCommandsEndAtEveryStep(t *testing.T) {
	key, large := []byte("k"), []byte("large")
	for name, command := range map[string]func(ctx context.Context, kv *txn.KV, ref region.Ref) error{
		"get": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, _, err := kv.Get(ctx, ref, txn.Read{At: 100}, large)
			return err
		},
		"batch get": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, err := kv.BatchGet(ctx, ref, txn.Read{At: 100}, [][]byte{key, large, large})
			return err
		},
		"scan": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, err := kv.Scan(ctx, ref, txn.Read{At: 100}, txn.Scan{Limit: 5})
			return err
		},
		"prewrite": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			return errOf(kv.Prewrite(ctx, ref, write(20, "k", "new")))
		},
		"pessimistic lock": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			p := early(20, 30, "new", "large")
			p.ReturnValues = true
			if _, err := kv.PessimisticLock(ctx, ref, p); err != nil {
				return err
			}
			return kv.PessimisticRollback(ctx, ref, 20, 30, nil)
		},
		"commit": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, err := kv.Commit(ctx, ref, 20, 21, [][]byte{key})
			return err
		},
		"rollback": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			return kv.Rollback(ctx, ref, 20, [][]byte{key, large})
		},
		"cleanup": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			return kv.Cleanup(ctx, ref, 20, key, 0)
		},
		"status": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, err := kv.CheckStatus(ctx, ref, percolator.CheckStatus{Primary: key, Start: 20, Now: percolator.Newest})
			return err
		},
		"heartbeat": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, err := kv.Heartbeat(ctx, ref, 20, key, 5000, 0)
			return err
		},
		"resolve": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			return kv.ResolveLocks(ctx, ref, []txn.Resolution{{Start: 20}}, nil)
		},
		"scan locks": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, err := kv.ScanLocks(ctx, ref, percolator.Newest, nil, nil, 0)
			return err
		},
		"history": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, err := kv.History(ctx, ref, large)
			return err
		},
		"find start": func(ctx context.Context, kv *txn.KV, ref region.Ref) error {
			_, _, _, err := kv.FindStart(ctx, ref, 20)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // which fails when a command waits for ever
				for _, leaderLeaves := range []bool{false, true} {
					ended := true
					for n := 1; ended; n++ {
						b, r := newBoth(t), new(room)
						b.kv = txn.New(b, txn.Options{Locks: b.locks, Room: r})
						big := write(10, "large")
						big.Mutations[0].Value = make([]byte, 2<<20)
						require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, big)))
						_, err := b.kv.Commit(t.Context(), b.ref, 10, 11, [][]byte{large})
						require.NoError(t, err)
						require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(20, "k"))))
						if name == "get" || name == "batch get" || name == "scan" {
							require.NoError(t, b.kv.Rollback(t.Context(), b.ref, 20, [][]byte{key}))
						}

						ctx := &ending{Context: t.Context(), n: n, done: make(chan struct{})}
						if leaderLeaves {
							ctx.n = 1000
							b.failing, b.failure = n, &region.NotLeader{Region: b.ref.Region}
						}
						err = command(ctx, b.kv, b.ref)
						ended, b.failing = err != nil, 0
						require.Less(t, n, 100)
						require.Zero(t, r.taken)
						require.NoError(t, command(t.Context(), b.kv, b.ref), "again after %v", err)
						require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "large"))), "no key is held")
						require.NoError(t, b.engine.Close(), "no view is open")
					}
				}
			})
		})
	}
}

// What no client sends is refused, and nothing is written.
func TestSenselessRequestsAreRefused(t *testing.T) {
	key, long := []byte("k"), make([]byte, 9<<10)
	prewrite := func(change func(*percolator.Prewrite)) func(*both) error {
		return func(b *both) error {
			p := write(10, "k")
			change(&p)
			return errOf(b.kv.Prewrite(b.t.Context(), b.ref, p))
		}
	}
	commit := func(start, at uint64) func(*both) error {
		return func(b *both) error {
			_, err := b.kv.Commit(b.t.Context(), b.ref, start, at, [][]byte{key})
			return err
		}
	}
	resolve := func(keys [][]byte, ended ...txn.Resolution) func(*both) error {
		return func(b *both) error { return b.kv.ResolveLocks(b.t.Context(), b.ref, ended, keys) }
	}
	for name, request := range map[string]func(*both) error{
		"start 0":          prewrite(func(p *percolator.Prewrite) { p.Start = 0 }),
		"start newest":     prewrite(func(p *percolator.Prewrite) { p.Start = percolator.Newest }),
		"no primary":       prewrite(func(p *percolator.Prewrite) { p.Primary = nil }),
		"no key":           prewrite(func(p *percolator.Prewrite) { p.Mutations[0].Key = nil }),
		"long key":         prewrite(func(p *percolator.Prewrite) { p.Mutations[0].Key = long }),
		"key twice":        prewrite(func(p *percolator.Prewrite) { p.Mutations = append(p.Mutations, p.Mutations...) }),
		"unknown mutation": prewrite(func(p *percolator.Prewrite) { p.Mutations[0].Op = 9 }),
		"large value":      prewrite(func(p *percolator.Prewrite) { p.Mutations[0].Value = make([]byte, 7<<20) }),
		"many copies of the primary key": prewrite(func(p *percolator.Prewrite) {
			*p = numbered(10, 32<<10+1)
			p.Primary = long[:8<<10]
		}),
		"large primary lock": prewrite(func(p *percolator.Prewrite) {
			p.Protocol, p.Secondaries = percolator.Async, slices.Repeat([][]byte{long[:8<<10]}, 200)
			p.Mutations[0].Value = make([]byte, 6<<20)
		}),
		"commit at start":       commit(10, 10),
		"commit before start":   commit(10, 9),
		"commit at 0":           commit(10, 0),
		"commit at newest":      commit(10, percolator.Newest),
		"end before start":      resolve(nil, txn.Resolution{Start: 10, Commit: 9}),
		"end of no transaction": resolve(nil, txn.Resolution{}),
		"two ends for keys":     resolve([][]byte{key}, txn.Resolution{Start: 10}, txn.Resolution{Start: 11}),
		"roll back start 0":     func(b *both) error { return b.kv.Rollback(b.t.Context(), b.ref, 0, [][]byte{key}) },
		"clean up no key":       func(b *both) error { return b.kv.Cleanup(b.t.Context(), b.ref, 10, nil, 0) },
		"status of no key": func(b *both) error {
			_, err := b.kv.CheckStatus(b.t.Context(), b.ref, percolator.CheckStatus{Start: 10})
			return err
		},
		"status of start 0": func(b *both) error {
			_, err := b.kv.CheckStatus(b.t.Context(), b.ref, percolator.CheckStatus{Primary: key})
			return err
		},
		"heartbeat of no key": func(b *both) error {
			_, err := b.kv.Heartbeat(b.t.Context(), b.ref, 10, nil, 1, 0)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBoth(t)
			require.ErrorAs(t, request(b), new(*kvrequest.Invalid))
			require.Zero(t, b.engine.LastSeq())
		})
	}
}

// A request that was made before a split writes none of its keys.
func TestRequestOfAnOldRegionWritesNothing(t *testing.T) {
	b := newBoth(t)
	b.split([]byte("m"))
	before := b.engine.LastSeq()
	require.ErrorAs(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "a"))), new(*region.EpochNotMatch))
	left := refOf(b.regions[0])
	require.ErrorAs(t, errOf(b.kv.Prewrite(t.Context(), left, write(10, "a", "m"))), new(*region.KeyNotInRegion))
	require.ErrorAs(t, b.kv.Rollback(t.Context(), left, 10, [][]byte{[]byte("a"), []byte("m")}), new(*region.KeyNotInRegion))
	_, err := b.kv.PessimisticLock(t.Context(), left, early(10, 10, "m", "a"))
	require.ErrorAs(t, err, new(*region.KeyNotInRegion))
	require.ErrorAs(t, b.kv.PessimisticRollback(t.Context(), b.ref, 10, 10, nil), new(*region.EpochNotMatch))
	_, err = b.kv.BatchGet(t.Context(), left, txn.Read{At: 20}, [][]byte{[]byte("a"), []byte("m")})
	require.ErrorAs(t, err, new(*region.KeyNotInRegion))
	require.Equal(t, before, b.engine.LastSeq())
	require.NoError(t, errOf(b.kv.Prewrite(t.Context(), left, write(10, "a"))), "no key is held")
}

func TestARejectedCommandReleasesItsLatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which fails when a command waits for ever
		b := newBoth(t)
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "k"))))
		require.Error(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(20, "k"))), "the key is locked")

		_, err := b.kv.Commit(t.Context(), b.ref, 10, 11, [][]byte{[]byte("k")})
		require.NoError(t, err)
	})
}
