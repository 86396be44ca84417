package feed

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

var modelKeys = []string{"a", "a\x00", "b", "c", "cccccccc", "d", "e", "f"}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func covers(s *feedpb.Slice, key string) bool {
	return key >= string(s.Start) && beforeEnd([]byte(key), s.End)
}

// forSeeds runs a model on stores with small and large limits.
func forSeeds(t *testing.T, model func(*store, *rand.Rand)) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			model(newStore(t, seed, pick[int64](r, 2<<10, 1<<20), pick(r, 1, 100), Limits{PageBytes: pick(r, 1, 700, 0), PageKeys: pick(r, 1, 3, 0)}), r)
		})
	}
}

func (s *store) divideAtRandom(r *rand.Rand) {
	s.divide(slices.DeleteFunc(slices.Clone(modelKeys), func(string) bool { return r.IntN(3) > 0 })...)
}

// record has the versions of one key, and what a watch has said about them.
type record struct {
	commit   func() *feedpb.Change // of its lock, or nil
	versions []*feedpb.Change      // also those that were deleted as a range
	gone     int                   // the number of those
	goneAt   uint64

	checkpoint uint64
	value      string
}

// advance checks that changes are the versions from the key's checkpoint up to a time.
func (k *record) advance(t *testing.T, upTo uint64, changes []*feedpb.Change) {
	for i, v := range k.versions {
		if len(changes) > 0 && changes[0].Commit == v.Commit && v.Commit > k.checkpoint && v.Commit <= upTo {
			require.Equal(t, []any{string(v.Value), v.Start, v.Delete}, []any{string(changes[0].Value), changes[0].Start, changes[0].Delete})
			k.value, changes = string(v.Value), changes[1:]
		} else if i >= k.gone && v.Commit > k.checkpoint && v.Commit <= upTo {
			t.Fatalf("a version of %q is missing", v.Key)
		}
	}
	require.Empty(t, changes, "repeated, early or out of order")
	k.checkpoint = max(k.checkpoint, upTo)
	if k.checkpoint >= k.goneAt {
		want := ""
		for _, v := range k.versions[k.gone:] {
			if v.Commit <= k.checkpoint {
				want = string(v.Value)
			}
		}
		require.Equal(t, want, k.value, "the copy differs from a read at its checkpoint")
	}
}

func (k *record) takeSlice(t *testing.T, key string, s *feedpb.Slice) {
	require.GreaterOrEqual(t, s.After, k.checkpoint)
	changes := slices.DeleteFunc(slices.Clone(s.Changes), func(c *feedpb.Change) bool { return string(c.Key) != key })
	if s.IsReset {
		k.value = ""
		if len(changes) > 0 && changes[0].Commit <= s.After {
			k.value, changes = string(changes[0].Value), changes[1:]
		}
	}
	k.advance(t, s.UpTo, changes)
}

func TestWatchEqualsTheRecord(t *testing.T) {
	forSeeds(t, func(s *store, r *rand.Rand) {
		records := make([]record, len(modelKeys))
		write := func(i int) {
			if k := &records[i]; k.commit == nil {
				k.commit = s.lock(modelKeys[i], strings.Repeat(fmt.Sprint(s.now()), pick(r, 0, 1, 1, 60)))
			} else {
				v := k.commit()
				require.Greater(s, v.Commit, k.checkpoint, "a version appears below a checkpoint")
				k.versions, k.commit = append(k.versions, v), nil
			}
		}
		act := func(steps int) {
			for range steps {
				switch i, n := r.IntN(len(modelKeys)), r.IntN(100); {
				case n < 4:
					s.divideAtRandom(r)
				case n < 6 && records[i].commit == nil:
					s.deleteRange(engine.Write, modelKeys[i], modelKeys[i]+"\x00")
					records[i].gone, records[i].goneAt = len(records[i].versions), s.deletedAt
				case n == 6:
					for range 140 {
						write(i)
					}
				default:
					write(i)
				}
				s.pass(pick(r, 0, 5*time.Millisecond, 80*time.Millisecond))
			}
			for i := range records {
				if records[i].commit != nil {
					write(i)
				}
			}
		}
		act(20)
		after := s.now()
		for i := range records {
			records[i].checkpoint = after
		}
		act(20)
		c := s.watch(Watcher{}, &feedpb.Range{After: after, Contents: true})
		c.receive = func(response *feedpb.WatchResponse) {
			for i, key := range modelKeys {
				for _, slice := range response.Slices {
					if covers(slice, key) {
						records[i].takeSlice(s.T, key, slice)
					}
				}
				if response.Resolved != 0 {
					records[i].advance(s.T, response.Resolved, nil)
				}
			}
			s.sleep(pick(r, 0, 0, 20*time.Millisecond))
		}
		act(120)
		end := s.now()
		s.pass(15 * time.Second)
		require.NoError(s, c.err)
		require.Greater(s, c.resolved, end)
	})
}

// Each raw value is the time of its write.
func TestRawCopyNeverGoesBack(t *testing.T) {
	forSeeds(t, func(s *store, r *rand.Rand) {
		rows, copied, seen := map[string]uint64{}, map[string]uint64{}, map[string]uint64{}
		c := s.watch(Watcher{Raw: true, Encoded: true}, &feedpb.Range{})
		c.receive = func(response *feedpb.WatchResponse) {
			for _, slice := range response.Slices {
				for key := range copied {
					if slice.IsReset && covers(slice, key) {
						delete(copied, key)
					}
				}
				for _, change := range slice.Changes {
					key := string(change.Key)
					delete(copied, key)
					if !change.Delete {
						copied[key], _ = strconv.ParseUint(string(change.Value), 10, 64)
						require.GreaterOrEqual(s, copied[key], seen[key])
						seen[key] = copied[key]
					}
				}
			}
			for key, at := range rows {
				require.False(s, at < response.Resolved && copied[key] != at, "a checkpoint has passed a write")
			}
			s.sleep(pick(r, 0, 0, 50*time.Millisecond))
		}
		for range 200 {
			switch key, n := pick(r, modelKeys...), r.IntN(100); {
			case n < 4:
				s.divideAtRandom(r)
			case n < 6:
				delete(rows, key)
				s.deleteRange(engine.Raw, key, key+"\x00")
			case n < 20:
				delete(rows, key)
				s.write(func(w *mvcc.Writes) { w.Delete(engine.Raw, encoded(key)) })
			default:
				rows[key] = s.now()
				s.write(func(w *mvcc.Writes) { w.Put(engine.Raw, encoded(key), fmt.Append([]byte{0x10}, rows[key])) })
			}
			s.pass(pick(r, 0, 0, 20*time.Millisecond))
		}
		s.pass(15 * time.Second)
		require.NoError(s, c.err)
		require.Equal(s, rows, copied)
	})
}

func TestTreeFindsWhatAListFinds(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	bounds := func() (from, to []byte) {
		first := byte(r.IntN(100))
		return []byte{first}[:min(1, r.IntN(30))], []byte{first + 1 + byte(r.IntN(9))}[:min(1, r.IntN(30))]
	}
	var all *spanTree
	var list []*span
	for id := range uint64(3000) {
		if i := r.IntN(100); i < len(list) {
			all = all.remove(list[i])
			list = slices.Delete(list, i, i+1)
		} else {
			p := &span{id: id}
			p.from, p.to = bounds()
			all, list = all.insert(p), append(list, p)
		}
		first, last := bounds()
		var found []*span
		all.overlapping(first, last, func(p *span) { found = append(found, p) })
		slices.SortFunc(found, func(a, b *span) int { return cmp.Compare(a.id, b.id) })
		want := slices.DeleteFunc(slices.Clone(list), func(p *span) bool { return !beforeEnd(first, p.to) || len(last) > 0 && string(p.from) > string(last) })
		require.True(t, slices.Equal(want, found))
	}
}
