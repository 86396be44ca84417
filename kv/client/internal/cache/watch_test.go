package cache

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
)

// world is a scheduler with one region, and a clock.
type world struct {
	env.Env
	now    time.Time
	meta   *metapb.Region
	leader *metapb.Peer
}

func (w *world) Now() time.Time { return w.now }

func (w *world) Region(context.Context, []byte) (*metapb.Region, *metapb.Peer, error) {
	return w.meta, w.leader, nil
}

func (w *world) RegionBefore(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return w.Region(ctx, key)
}

// replicated returns a region with peers on the stores 0 to 4.
func replicated(id, version uint64, start, end string) *metapb.Region {
	r := &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version}}
	for store := range uint64(5) {
		r.Peers = append(r.Peers, &metapb.Peer{Id: 10*id + store, StoreId: store})
	}
	return r
}

// knowing returns a cache that has looked up a region a while ago. Store 1 led it.
func knowing(t *testing.T, meta *metapb.Region) (*Cache, *world) {
	w := &world{Env: env.Real(), now: time.Unix(1e9, 0), meta: meta, leader: meta.Peers[1]}
	c := New(w, 0, w)
	_, err := c.Locate(t.Context(), meta.StartKey)
	require.NoError(t, err)
	w.now = w.now.Add(time.Minute)
	return c, w
}

func (c *Cache) String() (text string) {
	for _, r := range c.all() {
		text += fmt.Sprintf("%d[%s,%s)@%d ", r.Meta.Id, r.Meta.StartKey, r.Meta.EndKey, r.Peer.StoreId)
	}
	return text
}

func TestTheWatchUpdatesOnlyWhatIsCached(t *testing.T) {
	r := replicated(1, 1, "c", "p")
	c, _ := knowing(t, r)
	c.Update(replicated(2, 1, "", "c"), nil)
	c.Update(replicated(3, 1, "p", ""), nil)
	c.Update(nil, nil)
	c.Update(r, r.Peers[2])
	held := c.Cached([]byte("c"))
	c.Update(r, nil)
	require.Equal(t, "1[c,p)@2 ", c.String())
	require.Same(t, held, c.Cached([]byte("c")))

	moved := replicated(1, 1, "c", "p")
	moved.RegionEpoch.ConfVer, moved.Peers = 2, moved.Peers[3:]
	c.Update(moved, moved.Peers[1])
	c.Update(r, r.Peers[0])
	require.Equal(t, "1[c,p)@4 ", c.String(), "an older epoch")

	c.Update(replicated(4, 2, "c", "f"), nil)
	c.Update(replicated(5, 2, "f", "k"), nil)
	c.Update(replicated(1, 2, "k", "p"), nil)
	c.Update(replicated(6, 2, "p", "x"), nil)
	require.Equal(t, "4[c,f)@4 5[f,k)@4 1[k,p)@4 ", c.String(), "all parts of a split stay where the whole was")

	merged := replicated(2, 3, "", "k")
	c.Update(merged, merged.Peers[3])
	require.Equal(t, "2[,k)@3 1[k,p)@4 ", c.String())
}

// The only region splits into thousands, while the client needs one key.
func TestTheCacheDoesNotGrowWithTheCluster(t *testing.T) {
	rnd, all := rand.New(rand.NewPCG(1, 0)), []*metapb.Region{replicated(1, 1, "0", "1")}
	c, _ := knowing(t, all[0])
	const key = "05555"
	needed := 0
	for id := uint64(2); id < 5000; id++ {
		at := fmt.Sprintf("0%07d", rnd.IntN(1e7))
		i := slices.IndexFunc(all, func(r *metapb.Region) bool { return at < string(r.EndKey) })
		whole := all[i]
		if string(whole.StartKey) == at {
			continue
		}
		if string(whole.StartKey) <= key && key < string(whole.EndKey) {
			needed++
		}
		version := whole.RegionEpoch.Version + 1
		left, right := replicated(id, version, string(whole.StartKey), at), replicated(whole.Id, version, at, string(whole.EndKey))
		all = slices.Replace(all, i, i+1, left, right)
		c.Update(left, nil)
		c.Update(right, right.Peers[1])
		require.NotNil(t, c.Cached([]byte(key)), "the client would need the scheduler")
	}
	require.LessOrEqual(t, len(c.all()), 1+needed)
	require.LessOrEqual(t, len(c.splits), maxSplits)
}

// A leader moves from store to store. The client sometimes learns that from a store or by a look-up, and
// the watch delivers the moves in order, but late.
func TestTheWatchNeverRestoresAnEarlierLeader(t *testing.T) {
	for seed := range uint64(300) {
		rnd, r := rand.New(rand.NewPCG(seed, 0)), replicated(1, 1, "", "")
		c, w := knowing(t, r)
		slow := seed%2 == 0 // a slow watch may take any time, if no leader returns meanwhile
		moves, delivered, known := []*metapb.Peer{w.leader}, 0, 0
		for range 100 {
			cached := c.Cached(nil)
			switch newest := len(moves) - 1; rnd.IntN(6) {
			case 0:
				if next := r.Peers[rnd.IntN(5)]; next != w.leader && !(slow && slices.Contains(moves[delivered:], next)) {
					w.leader, moves = next, append(moves, next)
				}
			case 1:
				if cached.Peer != w.leader {
					c.Redirect(cached, w.leader)
					known = newest
				}
			case 2:
				if !slow {
					c.Forget(cached)
					_, err := c.Locate(t.Context(), nil)
					require.NoError(t, err)
					known = newest
				}
			case 3:
				if slow || delivered == newest {
					w.now = w.now.Add(time.Minute)
				}
			default:
				if delivered < newest {
					delivered++
					if c.Update(r, moves[delivered]); c.Cached(nil).Peer != cached.Peer {
						require.GreaterOrEqual(t, delivered, known, "seed %d", seed)
					}
				}
			}
		}
	}
}

func TestTheWatchTakesOverAgain(t *testing.T) {
	r := replicated(1, 1, "", "")
	c, w := knowing(t, r)
	hint := func(store int) {
		c.Redirect(c.Cached(nil), r.Peers[store])
		w.now = w.now.Add(time.Minute)
	}
	hint(2)
	c.Update(r, r.Peers[2])
	c.Update(r, r.Peers[3])
	require.Equal(t, "1[,)@3 ", c.String(), "after it has caught up")

	hint(4)
	c.Update(r, r.Peers[0]) // the scheduler never heard of store 4
	hint(0)
	c.Update(r, r.Peers[1])
	require.Equal(t, "1[,)@1 ", c.String(), "after one region error")

	hint(2)
	c.Missed()
	c.Update(r, r.Peers[3])
	require.Equal(t, "1[,)@3 ", c.String(), "after a new snapshot")
}
