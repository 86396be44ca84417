package layer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

var manyLayers = flag.Int("layers", 300, "length of the chain in TestALongChain; a week has 60480")

var errKilled = errors.New("killed")

// memory is a Folder.
type memory struct {
	files map[string][]byte
	reads atomic.Int64
	dies  func() bool // is asked before and after each write
}

func newChain() (Chain, *memory) {
	d := &memory{files: map[string][]byte{Name(0): nil}, dies: func() bool { return false }}
	return Chain{Folder: d, Origin: &Manifest{Chain: "id", UpTo: 1, Hash: seal.Hash(nil)}}, d
}

func (d *memory) Get(_ context.Context, name string, _ int64) ([]byte, error) {
	d.reads.Add(1)
	if data, found := d.files[name]; found {
		return data, nil
	}
	return nil, d.Damaged(name, "is missing")
}

func (d *memory) Read(ctx context.Context, f seal.File) ([]byte, error) {
	return d.Get(ctx, f.Name, f.Size)
}

func (d *memory) Require(ctx context.Context, f seal.File) error {
	_, err := d.Read(ctx, f)
	return err
}

func (d *memory) Put(ctx context.Context, what string, data []byte) (seal.File, error) {
	f := seal.File{Name: what + "-" + seal.Hash(data)[:16], Size: int64(len(data))}
	return f, d.Create(ctx, f.Name, data)
}

func (d *memory) Create(_ context.Context, name string, data []byte) error {
	if old, found := d.files[name]; found && !bytes.Equal(old, data) {
		return fs.ErrExist
	}
	if d.dies() {
		return errKilled
	}
	if d.files[name] = bytes.Clone(data); d.dies() {
		return errKilled
	}
	return nil
}

func (d *memory) Damaged(name, format string, args ...any) error {
	return errcode.New(errcode.BackupDamaged, name+" "+fmt.Sprintf(format, args...))
}

func (d *memory) list() map[string]bucket.Object {
	found := make(map[string]bucket.Object)
	for name, data := range d.files {
		found[name] = bucket.Object{Name: name, Size: int64(len(data))}
	}
	return found
}

func survey(t *testing.T, c Chain) Survey {
	s, err := c.Survey(t.Context(), c.Folder.(*memory).list())
	require.NoError(t, err)
	return s
}

// history is the values of one key by time, and its feed. An empty value is an absent key.
type history struct {
	key       []byte
	values    []string
	deletedAt uint64 // the last deletion as a range, here or of a neighbour
	lostUpTo  uint64 // the last such deletion here
	mark      uint64
}

// advance returns the events from the mark to the present.
func (h *history) advance() (events []client.Event) {
	if h.mark < h.deletedAt {
		events = append(events, client.Event{Kind: client.EventReset, From: h.key, To: append(slices.Clip(h.key), 0), At: client.Timestamp(h.mark), DeletedAt: client.Timestamp(h.deletedAt)})
		if h.mark >= h.lostUpTo && h.values[h.mark] != "" {
			events = append(events, client.Event{Kind: client.EventPut, Key: h.key, Value: []byte(h.values[h.mark]), Commit: 1, Contents: true})
		}
	}
	for h.mark = max(h.mark, h.lostUpTo); int(h.mark)+1 < len(h.values); h.mark++ {
		e := client.Event{Kind: client.EventPut, Key: h.key, Value: []byte(h.values[h.mark+1]), Commit: client.Timestamp(h.mark + 1)}
		if len(e.Value) == 0 {
			e.Kind = client.EventDelete
		}
		if string(e.Value) != h.values[h.mark] {
			events = append(events, e)
		}
	}
	return events
}

func (h *history) step(random *rand.Rand) {
	now, value := uint64(len(h.values)), h.values[len(h.values)-1]
	switch n := random.IntN(60); {
	case n == 0:
		value, h.deletedAt, h.lostUpTo = "", now, now
	case n == 1:
		h.deletedAt = now
	case n < 8:
		value = ""
	case n < 30:
		value = fmt.Sprint(now)
	}
	h.values = append(h.values, value)
}

// The keys advance separately, so layers have changes after their ends, which a new writer repeats.
func TestEveryListedTimeEqualsTheHistory(t *testing.T) {
	ctx, compared := t.Context(), 0
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		c, d := newChain()
		d.dies = func() bool { return random.IntN(25) == 0 }
		var keys []*history
		for _, key := range []byte("abc") {
			keys = append(keys, &history{key: []byte{key}, values: []string{"", ""}})
		}
		var w *Writer
		var events Events
		err := errKilled
		for range 50 {
			if err != nil {
				require.ErrorIs(t, err, errKilled)
				w, err = NewWriter(d, survey(t, c).Last, nil, ""), nil
				w.fileBytes = 100
				for _, h := range keys {
					h.mark = w.Last.UpTo
				}
			}
			for _, h := range keys {
				h.step(random)
			}
			for _, e := range keys[random.IntN(len(keys))].advance() {
				if err == nil {
					err = w.Add(ctx, events.Change(e))
				}
			}
			if mark := min(keys[0].mark, keys[1].mark, keys[2].mark); err == nil && mark > w.Last.UpTo && random.IntN(2) == 0 {
				err = w.Commit(ctx, mark, nil)
			}
		}
		s := survey(t, c)
		require.NoError(t, s.Fault)
		for _, name := range s.Leftovers {
			delete(d.files, name)
		}
		require.Equal(t, s.Last.ChainBytes, count(d.list()).fileBytes)
		for from, to := range s.Last.Gaps.Around(2, s.End) {
			for at := from; at <= to; at++ {
				state := stateAt(t, c, at, s.Layers)
				for _, h := range keys {
					require.Equal(t, h.values[at], state[string(h.key)], "seed %d, time %d", seed, at)
				}
				compared++
			}
		}
		requireTails(t, c, s.Layers, random)
	}
	require.Greater(t, compared, 400)
}

// requireTails follows a chain as a standby does, in steps of any length. It repeats a part of each
// step first, as after a crash.
func requireTails(t *testing.T, c Chain, layers int, random *rand.Rand) {
	state, tail := make(map[string]string), Tail{First: 1}
	for number := 1; number <= layers; number += 1 + random.IntN(3) {
		m, err := c.Manifest(t.Context(), number)
		require.NoError(t, err)
		if m.Gaps.Contains(m.UpTo) {
			continue
		}

		tail.Last = m
		var next int
		for _, left := range []int{random.IntN(4), -1} {
			next, err = c.ReplayTail(t.Context(), tail, func(change Change) error {
				if left == 0 {
					return nil
				}
				left--
				delete(state, string(change.Key))
				if change.Kind == Put {
					state[string(change.Key)] = string(change.Value)
				}
				return nil
			})
			require.NoError(t, err)
		}
		require.Equal(t, stateAt(t, c, m.UpTo, layers), state)
		tail = Tail{After: m.UpTo, First: next}
	}
}

func TestATailRepeatsAResetThatFollowsALaterChange(t *testing.T) {
	c, d := newChain()
	w, key := NewWriter(d, c.Origin, nil, ""), []byte("k")
	require.NoError(t, w.Add(t.Context(), Change{Kind: Put, Time: 15, Key: key, Value: []byte("lost")}))
	require.NoError(t, w.Commit(t.Context(), 10, nil))
	require.NoError(t, w.Add(t.Context(), Change{Kind: Reset, Time: 12, Key: key}))
	require.NoError(t, w.Commit(t.Context(), 13, nil))
	require.NoError(t, w.Commit(t.Context(), 20, nil))

	var kinds []Kind
	_, err := c.ReplayTail(t.Context(), Tail{After: 13, First: 1, Last: w.Last}, func(change Change) error {
		kinds = append(kinds, change.Kind)
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, []Kind{Put, Reset}, kinds)
}

// stateAt expects that a reset covers one key.
func stateAt(t *testing.T, c Chain, at uint64, layers int) map[string]string {
	p, err := c.PathTo(t.Context(), at, layers)
	require.NoError(t, err)
	state := make(map[string]string)
	require.NoError(t, c.Replay(t.Context(), p, at, func(change Change) error {
		if delete(state, string(change.Key)); change.Kind == Put {
			state[string(change.Key)] = string(change.Value)
		}
		return nil
	}))
	return state
}

func TestALongChain(t *testing.T) {
	c, d := newChain()
	w := NewWriter(d, c.Origin, nil, "")
	for range *manyLayers {
		at := w.Last.UpTo + 10
		require.NoError(t, w.Add(t.Context(), Change{Kind: Reset, Time: at - 5, DeletedAt: at - 1, Key: []byte("k")}))
		require.NoError(t, w.Add(t.Context(), Change{Kind: Put, Time: at, Key: []byte("k"), Value: fmt.Append(nil, at)}))
		require.NoError(t, w.Commit(t.Context(), at, nil))
	}
	d.reads.Store(0)
	began := time.Now()
	s := survey(t, c)
	t.Log("listed after", time.Since(began))
	require.EqualValues(t, 1, d.reads.Load())
	require.Len(t, s.Last.Gaps, maxGaps)
	for at := s.End; at > 1; at -= 10 {
		require.True(t, s.Last.Gaps.Contains(at-3))
	}
	require.Equal(t, fmt.Sprint(s.End), stateAt(t, c, s.End, s.Layers)["k"])
	t.Log("replayed after", time.Since(began))

	found := d.list() // as if it was made while the layer was written
	delete(found, w.Last.Files[0].Name)
	s, err := c.Survey(t.Context(), found)
	require.NoError(t, errors.Join(err, s.Fault))
	d.files[Name(99_999_999)] = nil
	require.ErrorContains(t, survey(t, c).Fault, Name(*manyLayers+1)+" is missing")
}

func TestAChainNeitherForksNorGoesBack(t *testing.T) {
	ctx := t.Context()
	c, d := newChain()
	w := NewWriter(d, c.Origin, nil, "")
	require.NoError(t, w.Commit(ctx, 5, nil))
	require.ErrorIs(t, NewWriter(d, c.Origin, nil, "").Commit(ctx, 6, nil), fs.ErrExist)
	require.ErrorContains(t, NewWriter(d, w.Last, nil, "").Commit(ctx, 5, nil), "must end after")
	late := NewWriter(d, w.Last, nil, "")
	require.NoError(t, w.Commit(ctx, 7, nil))

	delete(d.files, Name(1)) // as on a service that ignores the condition of a write
	require.NoError(t, NewWriter(d, c.Origin, nil, "other").Commit(ctx, 5, nil))
	require.ErrorContains(t, late.Commit(ctx, 8, nil), "was replaced")
	faults, err := c.Verify(ctx, survey(t, c), true, func(uint64) error { return nil })
	require.NoError(t, err)
	require.EqualError(t, errors.Join(faults...), "layer-00000002 does not continue layer-00000001")
}

func TestTheCatalogInsideALayer(t *testing.T) {
	space := func(id uint32, name string, created int64) keyspace.Keyspace {
		return keyspace.Keyspace{ID: id, Name: name, Prefix: []byte(name), CreatedAt: created}
	}
	before := &keyspace.Catalog{Keyspaces: []keyspace.Keyspace{space(1, "a", 0), space(2, "b", 0)}}
	after := &keyspace.Catalog{Keyspaces: []keyspace.Keyspace{space(1, "a", 0), space(3, "b", 4), space(4, "c", 5), space(5, "d", 6)}}
	after.Access.Revoked = []string{"abc"}
	c, lost := catalogBetween(before, after, time.Unix(5, 0))
	require.Equal(t, []uint32{1, 2, 4}, KeyspaceIDs(c))
	require.Equal(t, before.Keyspaces[1:], lost)
	require.Equal(t, after.Access, c.Access)
}

// The fuzzer's manifest gets a correct checksum, so that it reaches the code behind that.
func FuzzManifest(f *testing.F) {
	body, _ := json.Marshal(Manifest{Number: 1, After: 1, UpTo: 9, Gaps: Gaps{{2, 4}, {4, 12}}, Files: []seal.File{{Name: "changes-00000001-0123456789abcdef"}}})
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		m, err := decodeManifest(append([]byte(manifestHead+seal.Hash(body)+"\n"), body...))
		if err != nil {
			return
		}
		for _, f := range m.OwnFiles() {
			require.True(t, filepath.IsLocal(f.Name) && f.Size <= seal.MaxFileBytes)
		}
		for from, to := range m.Gaps.Around(m.After, m.UpTo) {
			require.True(t, m.After <= from && from <= to && to <= m.UpTo && !m.Gaps.Contains(from) && !m.Gaps.Contains(to))
		}
		require.True(t, m.Gaps.With(Gap{m.After, m.UpTo}).valid())
	})
}

func FuzzChanges(f *testing.F) {
	f.Add(Change{Put, 7, 0, []byte("k"), []byte("v"), 9}.appendTo(Change{Kind: Reset, Time: 3, DeletedAt: 5}.appendTo([]byte(changesHead))))
	f.Fuzz(func(t *testing.T, plain []byte) {
		for c, err := range decodeChanges(bytes.NewReader(plain)) {
			if err != nil {
				return
			}
			for again, err := range decodeChanges(bytes.NewReader(c.appendTo([]byte(changesHead)))) {
				require.NoError(t, err)
				require.Equal(t, c.appendTo(nil), again.appendTo(nil))
			}
		}
	})
}
