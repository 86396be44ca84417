package enginetest

import (
	"context"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine"
)

// state is the expected content of an engine: the rows of each family.
type state [engine.Local + 1]map[string]string

func (s *state) clone() *state {
	var c state
	for _, cf := range engine.CFs {
		c[cf] = maps.Clone(s[cf])
	}
	return &c
}

func (s *state) apply(b *engine.Batch) {
	for _, op := range b.Ops() {
		if op.Delete {
			delete(s[op.CF], string(op.Key))
		} else {
			s[op.CF][string(op.Key)] = string(op.Value)
		}
	}
}

// rows returns the rows an iteration with these bounds should give.
func (s *state) rows(cf engine.CF, o engine.IterOptions) (rows []string) {
	for _, key := range slices.Sorted(maps.Keys(s[cf])) {
		if key >= string(o.Lower) && (len(o.Upper) == 0 || key < string(o.Upper)) {
			rows = append(rows, key+"="+s[cf][key])
		}
	}
	if o.Reverse {
		slices.Reverse(rows)
	}
	return rows
}

// version is a state as of a sequence number.
type version struct {
	seq uint64
	*state
}

type view struct {
	snapshot engine.Snapshot
	state    *state
}

// machine drives an engine and the model side by side.
type machine struct {
	t   *testing.T
	h   Harness
	dir string

	engine  engine.Engine
	now     *state
	history []version // every version a crash may fall back to, oldest first
	views   []view
}

func testModel(t *testing.T, h Harness) {
	root, err := os.MkdirTemp(t.TempDir(), "model")
	if err != nil {
		t.Fatal(err)
	}
	limitChecks(t, h.Checks)
	runs := 0
	rapid.Check(t, func(rt *rapid.T) {
		runs++
		m := &machine{t: t, h: h, dir: filepath.Join(root, strconv.Itoa(runs)), now: &state{}}
		for _, cf := range engine.CFs {
			m.now[cf] = map[string]string{}
		}
		if err := os.Mkdir(m.dir, 0o755); err != nil {
			rt.Fatal(err)
		}
		m.engine = h.Open(t, m.dir)
		m.remember()
		defer m.end()
		rt.Repeat(map[string]func(*rapid.T){
			"":            m.compare,
			"write":       m.write,
			"write again": m.write, // twice as likely as the others
			"deleteRange": m.deleteRange,
			"open view":   m.openView,
			"close view":  m.closeView,
			"flush":       m.flush,
			"reopen":      m.reopen,
			"crash":       m.crash,
		})
	})
}

// limitChecks sets how many histories rapid tries, unless the user has said so.
func limitChecks(t *testing.T, checks int) {
	f := flag.Lookup("rapid.checks")
	if checks == 0 || f.Value.String() != f.DefValue {
		return
	}
	if err := flag.Set(f.Name, strconv.Itoa(checks)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = flag.Set(f.Name, f.DefValue) })
}

var (
	anyFamily = rapid.SampledFrom(engine.CFs[:])
	anyKey    = rapid.StringOfN(rapid.RuneFrom([]rune{0, 1, 'a', 'b'}), 0, 3, -1)
	anyValue  = rapid.StringOfN(rapid.RuneFrom([]rune("xyz")), 0, 8, -1)
)

// remember notes the present version. A crash may come back to it.
func (m *machine) remember() {
	m.history = append(m.history, version{m.engine.LastSeq(), m.now.clone()})
}

func (m *machine) write(rt *rapid.T) {
	var b engine.Batch
	for range rapid.IntRange(0, 6).Draw(rt, "operations") {
		cf, key := anyFamily.Draw(rt, "family"), []byte(anyKey.Draw(rt, "key"))
		if rapid.Bool().Draw(rt, "delete") {
			b.Delete(cf, key)
		} else {
			b.Put(cf, key, []byte(anyValue.Draw(rt, "value")))
		}
	}
	before := m.engine.LastSeq()
	seq, err := m.engine.Write(&b)
	if err != nil || seq <= before {
		rt.Fatalf("write: sequence %d after %d: %v", seq, before, err)
	}
	m.now.apply(&b)
	m.remember()
}

func (m *machine) deleteRange(rt *rapid.T) {
	cf := anyFamily.Draw(rt, "family")
	from, to := anyKey.Draw(rt, "from"), anyKey.Draw(rt, "to")
	seq, err := m.engine.DeleteRange(cf, []byte(from), []byte(to))
	if err != nil || seq < m.engine.LastSeq() {
		rt.Fatalf("delete range: sequence %d: %v", seq, err)
	}
	for key := range m.now[cf] {
		if key >= from && (to == "" || key < to) {
			delete(m.now[cf], key)
		}
	}
	m.remember() // so few keys are one chunk
}

func (m *machine) openView(rt *rapid.T) {
	if len(m.views) < 3 {
		m.views = append(m.views, view{m.engine.Snapshot(), m.now.clone()})
	}
}

func (m *machine) closeView(rt *rapid.T) {
	if len(m.views) > 0 {
		i := rapid.IntRange(0, len(m.views)-1).Draw(rt, "view")
		m.views[i].snapshot.Close()
		m.views = slices.Delete(m.views, i, i+1)
	}
}

func (m *machine) closeViews() {
	for _, v := range m.views {
		v.snapshot.Close()
	}
	m.views = nil
}

func (m *machine) flush(rt *rapid.T) {
	if err := m.engine.Flush(context.Background()); err != nil {
		rt.Fatal(err)
	}
	if m.engine.DurableSeq() != m.engine.LastSeq() {
		rt.Fatalf("flushed to %d of %d", m.engine.DurableSeq(), m.engine.LastSeq())
	}
}

func (m *machine) reopen(rt *rapid.T) {
	m.closeViews()
	last := m.engine.LastSeq()
	if err := m.engine.Close(); err != nil {
		rt.Fatal(err)
	}
	m.engine = m.h.Open(m.t, m.dir)
	if m.engine.LastSeq() < last {
		rt.Fatalf("reopened at %d, was at %d", m.engine.LastSeq(), last)
	}
	m.history = nil
	m.remember()
}

func (m *machine) crash(rt *rapid.T) {
	m.closeViews()
	durable := m.engine.DurableSeq()
	m.engine = m.h.Crash(m.t, m.engine, m.dir, rapid.Uint64().Draw(rt, "seed"))
	if m.engine.LastSeq() < durable {
		rt.Fatalf("came back at %d, durable was %d", m.engine.LastSeq(), durable)
	}
	for i := len(m.history) - 1; i >= 0; i-- {
		v := m.history[i]
		if v.seq <= m.engine.LastSeq() {
			m.now = v.state
			m.history = nil
			m.remember()
			return
		}
	}
	rt.Fatalf("came back at %d, before everything known", m.engine.LastSeq())
}

// compare checks the current state and all kept views against the model.
func (m *machine) compare(rt *rapid.T) {
	s := m.engine.Snapshot()
	defer s.Close()
	o := engine.IterOptions{
		Lower:   []byte(anyKey.Draw(rt, "lower")),
		Upper:   []byte(anyKey.Draw(rt, "upper")),
		Reverse: rapid.Bool().Draw(rt, "reverse"),
	}
	for _, v := range append([]view{{s, m.now}}, m.views...) {
		for _, cf := range engine.CFs {
			for _, o := range []engine.IterOptions{{}, o} {
				got, err := pairs(v.snapshot, cf, o)
				if want := v.state.rows(cf, o); err != nil || !slices.Equal(got, want) {
					rt.Fatalf("family %s %+v: %v\ngot  %q\nwant %q", cf, o, err, got, want)
				}
			}
		}
		cf, key := anyFamily.Draw(rt, "get family"), anyKey.Draw(rt, "get key")
		got, found, err := v.snapshot.Get(cf, []byte(key))
		if want, exists := v.state[cf][key]; err != nil || found != exists || string(got) != want {
			rt.Fatalf("get %s %q: %q %v %v, want %q %v", cf, key, got, found, err, want, exists)
		}
		m.seek(rt, v, cf, o, anyKey.Draw(rt, "seek key"))
	}
}

// seek compares the rest of an iteration after a Seek.
func (m *machine) seek(rt *rapid.T, v view, cf engine.CF, o engine.IterOptions, key string) {
	rest := o
	if o.Reverse {
		if end := key + "\x00"; len(o.Upper) == 0 || end < string(o.Upper) {
			rest.Upper = []byte(end)
		}
	} else if key > string(o.Lower) {
		rest.Lower = []byte(key)
	}
	it := v.snapshot.Iterator(cf, o)
	defer it.Close()
	var got []string
	for ok := it.Seek([]byte(key)); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			rt.Fatal(err)
		}
		got = append(got, string(it.Key())+"="+string(value))
	}
	if want := v.state.rows(cf, rest); it.Err() != nil || !slices.Equal(got, want) {
		rt.Fatalf("seek %q in family %s %+v: %v\ngot  %q\nwant %q", key, cf, o, it.Err(), got, want)
	}
}

func (m *machine) end() {
	m.closeViews()
	if err := m.engine.Close(); err != nil {
		m.t.Error(err)
	}
}
