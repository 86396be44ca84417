package raw_test

import (
	"bytes"
	"hash/crc64"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// model is what a raw store should hold: a map and a clock.
type model struct {
	now  uint64
	rows map[string]row
}

type row struct {
	value  string
	expiry uint64
}

func (m *model) get(key string) (row, bool) {
	r, ok := m.rows[key]
	return r, ok && (r.expiry == 0 || r.expiry > m.now)
}

func (m *model) put(key, value string, ttl uint64) {
	r := row{value: value}
	if ttl != 0 {
		r.expiry = m.now + ttl
	}
	m.rows[key] = r
}

func (m *model) scan(s raw.Scan, r *metapb.Region) []raw.Pair {
	lower, upper := s.Start, s.End
	if s.Reverse {
		lower, upper = s.End, s.Start
	}
	var pairs []raw.Pair
	for _, key := range slices.Sorted(maps.Keys(m.rows)) {
		k := []byte(key)
		living, ok := m.get(key)
		if !ok || !region.Contains(r, k) || bytes.Compare(k, lower) < 0 || (len(upper) > 0 && bytes.Compare(k, upper) >= 0) {
			continue
		}
		p := raw.Pair{Key: k}
		if !s.KeyOnly {
			p.Value = []byte(living.value)
		}
		pairs = append(pairs, p)
	}
	if s.Reverse {
		slices.Reverse(pairs)
	}
	return pairs[:min(len(pairs), int(s.Limit))]
}

// refused reports whether a scan begins outside of the region.
func refused(s raw.Scan, r *metapb.Region) bool {
	if s.Limit == 0 {
		return false
	}
	above := len(r.EndKey) > 0 && bytes.Compare(s.Start, r.EndKey) > 0
	if s.Reverse && len(s.Start) == 0 {
		return len(r.EndKey) > 0
	}
	return bytes.Compare(s.Start, r.StartKey) < 0 || above
}

// Any sequence of requests is answered as the model answers it, over the whole
// key space and in a region with bounds, with plain and with encoded keys.
func TestRawAgreesWithModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := local.WholeRange(7, 8, 1)
		if rapid.Bool().Draw(rt, "bounded") {
			r.StartKey, r.EndKey = []byte("b"), []byte("d")
		}
		clock := env.NewVirtual(time.Unix(1_000_000, 0), 1)
		engine := memdb.New(memdb.Options{})
		defer func() { require.NoError(rt, engine.Close()) }()
		encoded, stored := rapid.Bool().Draw(rt, "encoded"), *r
		if encoded && r.StartKey != nil {
			stored.StartKey, stored.EndKey = mvcc.EncodeKey(r.StartKey), mvcc.EncodeKey(r.EndKey)
		}
		kv := raw.New(local.New(engine, &stored, 1), raw.Options{Env: clock, Encoded: encoded})
		m := &model{now: 1_000_000, rows: map[string]row{}}
		ref := region.Ref{Region: 7, Epoch: region.Epoch{ConfVer: 1, Version: 1}, Peer: 8, Store: 1}

		alphabet := "abcde"
		if r.StartKey != nil {
			alphabet = "bc"
		}
		keys := rapid.StringOfN(rapid.RuneFrom([]rune(alphabet)), 1, 3, -1)
		bounds := rapid.StringOfN(rapid.RuneFrom([]rune("abcde")), 0, 3, -1)
		values := rapid.StringN(0, 5, -1)
		ttls := rapid.Uint64Range(0, 3)
		ctx := t.Context()

		rt.Repeat(map[string]func(*rapid.T){
			"tick": func(rt *rapid.T) {
				clock.Advance(time.Second)
				m.now++
			},
			"write": func(rt *rapid.T) {
				w := raw.Write{}
				for range rapid.IntRange(0, 5).Draw(rt, "n") {
					e := raw.Entry{Key: []byte(keys.Draw(rt, "key")), Delete: rapid.Bool().Draw(rt, "delete")}
					if !e.Delete {
						e.Value, e.TTL = []byte(values.Draw(rt, "value")), ttls.Draw(rt, "ttl")
					}
					w.Entries = append(w.Entries, e)
				}
				require.NoError(rt, kv.Write(ctx, ref, w))
				for _, e := range w.Entries {
					if e.Delete {
						delete(m.rows, string(e.Key))
					} else {
						m.put(string(e.Key), string(e.Value), e.TTL)
					}
				}
			},
			"get": func(rt *rapid.T) {
				key := keys.Draw(rt, "key")
				want, exists := m.get(key)
				value, found, err := kv.Get(ctx, ref, "", []byte(key))
				require.NoError(rt, err)
				require.Equal(rt, exists, found)
				ttl, ttlFound, err := kv.TTL(ctx, ref, "default", []byte(key))
				require.NoError(rt, err)
				require.Equal(rt, exists, ttlFound)
				if exists {
					require.Equal(rt, want.value, string(value))
					require.NotNil(rt, value, "an empty value is a value")
					require.Equal(rt, want.expiry != 0, ttl != 0)
					if want.expiry != 0 {
						require.Equal(rt, want.expiry-m.now, ttl)
					}
				}
			},
			"write outside": func(rt *rapid.T) {
				if r.StartKey == nil {
					return
				}
				var outside *region.KeyNotInRegion
				w := raw.Write{Entries: []raw.Entry{{Key: []byte("z")}}}
				require.ErrorAs(rt, kv.Write(ctx, ref, w), &outside)
				require.Equal(rt, "z", string(outside.Key))
			},
			"batch get": func(rt *rapid.T) {
				var asked [][]byte
				var want []raw.Pair
				for _, k := range rapid.SliceOfN(keys, 0, 6).Draw(rt, "keys") {
					asked = append(asked, []byte(k))
					if living, ok := m.get(k); ok {
						want = append(want, raw.Pair{Key: []byte(k), Value: []byte(living.value)})
					}
				}
				got, err := kv.BatchGet(ctx, ref, "", asked)
				require.NoError(rt, err)
				requireSame(rt, want, got)
			},
			"swap": func(rt *rapid.T) {
				key := keys.Draw(rt, "key")
				s := raw.Swap{Key: []byte(key), Value: []byte(values.Draw(rt, "value")), TTL: ttls.Draw(rt, "ttl"), PreviousMissing: rapid.Bool().Draw(rt, "missing"), Delete: rapid.Bool().Draw(rt, "delete")}
				was, exists := m.get(key)
				if exists && rapid.Bool().Draw(rt, "right") {
					s.Previous = []byte(was.value)
				}
				got, err := kv.CompareAndSwap(ctx, ref, s)
				require.NoError(rt, err)
				done := exists && !s.PreviousMissing && was.value == string(s.Previous) || !exists && s.PreviousMissing
				require.Equal(rt, done, got.Done)
				require.Equal(rt, !exists, got.PreviousMissing)
				if exists {
					require.Equal(rt, was.value, string(got.Previous))
				}
				if done && s.Delete {
					delete(m.rows, key)
				} else if done {
					m.put(key, string(s.Value), s.TTL)
				}
			},
			"scan": func(rt *rapid.T) {
				var scans []raw.Scan
				var want []raw.Pair
				var refusal any // of the first scan that begins outside of the region
				for range rapid.IntRange(1, 3).Draw(rt, "n") {
					s := raw.Scan{
						Start: []byte(bounds.Draw(rt, "start")), End: []byte(bounds.Draw(rt, "end")), Limit: rapid.Uint32Range(0, 8).Draw(rt, "limit"),
						Reverse: rapid.Bool().Draw(rt, "reverse"), KeyOnly: rapid.Bool().Draw(rt, "key only"),
					}
					scans, want = append(scans, s), append(want, m.scan(s, r)...)
					if refusal == nil && refused(s, r) {
						if refusal = new(*region.KeyNotInRegion); s.Reverse && len(s.Start) == 0 {
							refusal = new(*request.Invalid)
						}
					}
				}
				got, err := kv.BatchScan(ctx, ref, scans)
				if refusal != nil {
					require.ErrorAs(rt, err, refusal)
					return
				}
				require.NoError(rt, err)
				requireSame(rt, want, got)
			},
			"delete range": func(rt *rapid.T) {
				s := raw.Scan{Start: []byte(bounds.Draw(rt, "start")), End: []byte(bounds.Draw(rt, "end")), Limit: 1 << 30}
				err := kv.DeleteRange(ctx, ref, "", s.Start, s.End)
				if refused(s, r) || !region.ContainsEnd(r, s.End) {
					require.ErrorAs(rt, err, new(*region.KeyNotInRegion))
					return
				}
				require.NoError(rt, err)
				for _, p := range m.scan(s, r) {
					delete(m.rows, string(p.Key))
				}
			},
			"checksum": func(rt *rapid.T) {
				s := raw.Scan{Start: []byte(bounds.Draw(rt, "start")), End: []byte(bounds.Draw(rt, "end")), Limit: 1 << 30}
				got, err := kv.Checksum(ctx, ref, []raw.Range{{Start: s.Start, End: s.End}})
				if refused(s, r) {
					require.ErrorAs(rt, err, new(*region.KeyNotInRegion))
					return
				}
				require.NoError(rt, err)
				var want raw.Checksum
				for _, p := range m.scan(s, r) {
					want.Sum ^= crc64.Checksum(append(bytes.Clone(p.Key), p.Value...), crc64.MakeTable(crc64.ECMA))
					want.Rows++
					want.Bytes += uint64(len(p.Key) + len(p.Value))
				}
				require.Equal(rt, want, got)
			},
		})
	})
}

func requireSame(t require.TestingT, want, got []raw.Pair) {
	require.Equal(t, len(want), len(got))
	for i := range want {
		require.Equal(t, string(want[i].Key), string(got[i].Key))
		require.Equal(t, string(want[i].Value), string(got[i].Value))
	}
}
