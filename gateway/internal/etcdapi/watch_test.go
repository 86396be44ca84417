package etcdapi

import (
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

func TestWatchAtTheCompactedRevision(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		p := r.connect(t.Context())
		p.watch("a", 0)

		// A gateway may learn of writes together with their compaction.
		r.update(func() {
			for range 3 {
				r.add(nil, "a")
			}
			r.head.Compacted = 3
		})
		p.expect("0: a@2", "0: a@3", "0: a@4")

		p.watch("a", 3)
		p.expect("1: a@3 without prev_kv", "1: a@4")
		p.watch("a", 2)
		p.expect("2: compacted 3")
	})
}

func TestWatchEndsAtAGap(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		before, after := r.connect(t.Context()), r.connect(t.Context())
		before.watch("a", 0)
		after.watch("a", 3)

		r.update(func() {
			r.add(nil, "a")
			r.add(nil, "a")
			r.head.Compacted, r.trimmed = 3, 3
		})
		before.requests <- progressRequest
		r.write(nil, "a")
		before.expect("0: compacted 3")
		after.expect("0: a@3", "0: a@4")
	})
}

// lastChanges is a summary for watches of single keys.
type lastChanges map[string]int64

func (c lastChanges) Unchanged(key, _ string, since int64) bool { return c[key] < since }

func TestQuietWatchStartsBelowTheCompactedRevision(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		r.update(func() {
			for _, key := range []string{"quiet", "busy", "quiet"} {
				r.add(nil, key)
			}
			r.head.Compacted, r.trimmed, r.head.Summary = 4, 4, lastChanges{"quiet": 2, "busy": 3}
		})

		p := r.connect(t.Context())
		p.watch("quiet", 3)
		p.expect("0: quiet@4")
		p.watch("quiet", 3) // all but the first watch of a stream are pending at first
		p.expect("1: quiet@4")
		p.watch("quiet", 2)
		p.expect("2: compacted 4")
	})
}

func TestQuietWatchPassesOnlyASummarizedGap(t *testing.T) {
	for trimmed, want := range map[int64]string{3: "0: quiet@4", 4: "0: compacted 4"} {
		withWatches(t, func(t *testing.T, r *watchRig) {
			quiet, busy := r.connect(t.Context()), r.connect(t.Context())
			quiet.watch("quiet", 0)
			busy.watch("busy", 0)

			r.update(func() {
				for _, key := range []string{"busy", "busy", "quiet"} {
					r.add(nil, key)
				}
				r.head.Compacted, r.trimmed, r.head.Summary = 3, trimmed, lastChanges{"busy": 2}
			})
			quiet.expect(want)
			busy.expect("0: compacted 3")
		})
	}
}

func TestNoProgressBelowTheStartOfAWatch(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		p := r.connect(t.Context())
		p.requests <- progressRequest
		p.expect()

		p.watch("a", 0)
		p.watch("b", 3)
		r.write(nil, "b")
		p.requests <- progressRequest
		r.pass(time.Hour)
		p.expect("0: progress 2")

		r.write(nil, "b")
		p.requests <- progressRequest
		p.expect("1: b@3", "-1: progress 3")
	})
}

func TestAnEventReplacesOneNotification(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		p := r.connect(t.Context())
		p.watch("a", 0)
		p.create(&pb.WatchCreateRequest{Key: []byte("without notifications")})
		require.True(t, p.next().GetCreated())
		p.requests <- &pb.WatchRequest{}
		close(p.requests) // as clients of JSON do

		r.write(nil, "a")
		r.pass(time.Hour)
		p.expect("0: a@2")
		r.pass(time.Hour)
		p.expect("0: progress 2")
	})
}

func TestAnOutageEndsOnlyStreamsThatRequireALeader(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		md := metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
		strict, patient := r.connect(metadata.NewIncomingContext(t.Context(), md)), r.connect(t.Context())
		strict.watch("a", 0)

		for _, err := range []error{io.EOF, nil, io.EOF} {
			r.update(func() { r.head.Err = err })
			r.pass(leaderCheckInterval)
			require.Equal(t, 1, r.data.watches(), "one failed round is no outage")
		}
		r.write(nil, "a") // which the client does not read
		r.pass(leaderCheckInterval)
		require.ErrorIs(t, strict.err, rpctypes.ErrGRPCNoLeader)

		patient.watch("a", 0)
		r.write(nil, "a")
		patient.expect("0: a@3")

		r.update(func() { r.head.Err = rpctypes.ErrGRPCStopped })
		r.pass(leaderCheckInterval)
		require.ErrorIs(t, patient.err, rpctypes.ErrGRPCStopped)
	})
}

func TestAScanHoldsUpNoRecentWatch(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		r.write(nil, "old")
		for range 2000 {
			r.write(nil, "a")
		}
		r.update(func() { r.hung = 10 })

		p := r.connect(t.Context())
		p.watch("old", 1)
		p.requests <- progressRequest
		p.watch("a", 2002)
		r.write(nil, "a")
		p.expect("1: a@2002", "1: a@2003")

		r.pass(2 * time.Hour)
		p.expect("1: progress 2003")

		r.update(func() { r.hung = 0 })
		r.pass(2 * stepTimeout)
		p.expect("0: old@2", "-1: progress 2003")
	})
}

func TestASlowClientCostsLittleAndLosesNothing(t *testing.T) {
	for _, value := range [][]byte{nil, make([]byte, 1<<20)} {
		withWatches(t, func(t *testing.T, r *watchRig) {
			slow, fast := r.connect(t.Context()), r.connect(t.Context())
			slow.watch("a", 0)
			fast.watch("a", 0)

			var all []string
			for i := range 2000 {
				r.write(value, "a")
				all = append(all, fmt.Sprint("0: a@", i+2))
				fast.expect(all[i])

				length, size := r.queued()
				require.LessOrEqual(t, length, baseDeliveries+deliveriesPerWatch)
				require.LessOrEqual(t, size, 2*evictionBytes)
			}
			require.Equal(t, 2000, r.read, "nothing is read for a client that does not receive")

			slow.requests <- progressRequest
			slow.expect(append(all, "-1: progress 2001")...)
		})
	}
}

func TestUnreadResponsesHoldBackRequests(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		p := r.connect(t.Context())
		p.watch("a", 0)
		go func() {
			for range 1000 {
				p.requests <- progressRequest
			}
		}()

		length, _ := r.queued()
		assert.Equal(t, maxQueuedResponses, length)
		p.expect(slices.Repeat([]string{"-1: progress 1"}, 1000)...)
	})
}

func TestWatchesShareTheirReads(t *testing.T) {
	const watches, history = 1000, 20_000
	for _, streams := range []int{1, watches} {
		withWatches(t, func(t *testing.T, r *watchRig) {
			for range history {
				r.write(nil, "other")
			}
			r.update(func() { r.hung = math.MaxInt64 })

			var pipes []*pipe
			for range streams {
				pipes = append(pipes, r.connect(t.Context()))
			}
			for i := range watches {
				pipes[i%streams].watch(fmt.Sprint(i), int64(1+i*history/watches))
			}

			r.update(func() { r.hung = 0 })
			r.pass(stepTimeout + time.Second)
			require.Less(t, r.read, 3*history)

			r.update(func() { r.read = 0 })
			for i := range watches {
				r.write(nil, fmt.Sprint(i))
				pipes[i%streams].expect(fmt.Sprintf("%d: %d@%d", i/streams, i, history+2+i))
			}
			require.Equal(t, watches, r.read)
		})
	}
}

func TestLimitsOfWatches(t *testing.T) {
	for _, test := range []struct {
		key  string
		fits int
		want error
	}{
		{"a", maxWatches, errTooManyWatches},
		{strings.Repeat("a", 1<<20), 15, errWatchKeysTooLarge},
	} {
		withWatches(t, func(t *testing.T, r *watchRig) {
			first, second := r.connect(t.Context()), r.connect(t.Context())
			for range test.fits {
				first.watch(test.key, 0)
			}
			require.Equal(t, test.fits, r.data.watches())
			require.EqualError(t, test.want, second.watch(test.key, 0).CancelReason)

			first.cancel(3)
			first.expect("3: canceled")
			require.False(t, second.watch(test.key, 0).Canceled)
		})
	}
}

func (k keyRange) has(key []byte) bool {
	return k.start <= string(key) && (k.end == "" || string(key) < k.end)
}

func TestIndexFindsExactlyTheAffectedWatches(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	key := func(n int) string { return fmt.Sprintf("%04d", n) }
	index, watches := newWatchIndex(), make([]*watch, 100)

	for step := range 30_000 {
		i, start := random.IntN(len(watches)), random.IntN(500)
		if watches[i] != nil {
			index.remove(watches[i])
		}
		watches[i] = &watch{keys: keyRange{key(start), key(start + 1<<random.IntN(8))}}
		if random.IntN(30) == 0 {
			watches[i].keys.end = ""
		}
		index.add(watches[i])

		kv := &mvccpb.KeyValue{Key: []byte(key(random.IntN(600)))}
		got := index.affected(&eventBatch{events: []*mvccpb.Event{{Kv: kv}}, byKey: []int{0}})
		for _, w := range watches {
			if w != nil && w.keys.has(kv.Key) != slices.Contains(got, w) {
				t.Fatalf("step %d: the index is wrong about %s in %v", step, kv.Key, w.keys)
			}
		}
	}
}

// TestWatchesOfAnErraticClient mixes writes, new watches and requests for progress, while the
// client pauses for so long that its queue fills or is evicted.
func TestWatchesOfAnErraticClient(t *testing.T) {
	large := make([]byte, 1<<20)
	for seed := range uint64(10) {
		withWatches(t, func(t *testing.T, r *watchRig) {
			random := rand.New(rand.NewPCG(seed, 0))
			p := r.connect(t.Context())
			var keys []keyRange
			var next []int64

			// advance returns the events that the watch lacks up to a revision.
			advance := func(id int, to int64) (events []*mvccpb.Event) {
				require.GreaterOrEqual(t, to+1, next[id], "seed %d: watch %d goes back", seed, id)
				events = slices.Concat(r.revisions[next[id] : to+1]...)
				next[id] = to + 1
				return slices.DeleteFunc(events, func(e *mvccpb.Event) bool { return !keys[id].has(e.Kv.Key) })
			}

			created := 0
			receive := func(n int) {
				for range n {
					switch got := p.next(); {
					case got == nil:
						return
					case got.Created:
						created++
					case len(got.Events) > 0:
						want := advance(int(got.WatchId), got.Header.Revision)
						require.True(t, slices.Equal(want, got.Events), "seed %d: wrong events", seed)
					default:
						for id := range created {
							require.Zero(t, len(advance(id, got.Header.Revision)), "seed %d: early progress", seed)
						}
					}
				}
			}

			for range 3000 {
				key := fmt.Sprint(random.IntN(10))
				switch n := random.IntN(200); {
				case n == 0:
					keys = append(keys, keyRange{key, string(key[0] + 2)})
					next = append(next, 1+random.Int64N(r.Head().Revision))
					p.create(&pb.WatchCreateRequest{
						Key: []byte(key), RangeEnd: []byte{key[0] + 2}, StartRevision: next[len(next)-1], PrevKv: true,
					})
				case n < 4:
					receive(1 << random.IntN(14))
				case n < 10:
					p.requests <- progressRequest
				case n < 100:
					r.write(large[:seed%2<<20], key)
				default:
					r.update(func() { r.add(nil, key, "5x") })
				}
			}

			p.requests <- progressRequest
			receive(math.MaxInt)
			require.Equal(t, r.Head().Revision+1, slices.Min(next), "seed %d", seed)
		})
	}
}

func TestAWaiterReadsAgainAfterACompaction(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		r.write(nil, "lock/1")
		r.write(nil, "other")
		r.update(func() { r.head.Compacted = 3 })

		c := &localCall{data: r.data, store: r.memorySource}
		c.ctx, c.fail = context.WithCancelCause(t.Context())
		got := <-localWatcher{call: c}.Watch(c.ctx, "lock/1", clientv3.WithRev(2))
		require.NoError(t, context.Cause(c.ctx))
		require.Equal(t, mvccpb.Event_DELETE, got.Events[0].Type)
	})
}
