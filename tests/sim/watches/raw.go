package watches

import (
	"fmt"
	"maps"
	"math"
	"slices"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/sim"
)

// rawWrite takes effect between its timestamps. One that has failed may do so at any later time.
type rawWrite struct {
	value               string // unique, or empty for a deletion
	began, acknowledged uint64
}

// rawRecord has the writes of each raw key. The first stands for its absence at the beginning.
type rawRecord map[string][]*rawWrite

func (r *Run) recordRaw(keys []string, value string, write func() error) error {
	w := &rawWrite{value, r.Now(), math.MaxUint64}
	for _, key := range keys {
		key = string(encode(key))
		if r.raw[key] == nil {
			r.raw[key] = []*rawWrite{{}}
		}
		r.raw[key] = append(r.raw[key], w)
	}
	err := write()
	if err == nil {
		w.acknowledged = r.Now()
	}
	r.World.Sayf("the record has the raw write %+v of %q", *w, keys)
	return err
}

// wrote reports whether a write of a value satisfies a condition.
func (r rawRecord) wrote(key, value string, fits func(*rawWrite) bool) bool {
	return slices.ContainsFunc(r[key], func(w *rawWrite) bool { return w.value == value && fits(w) })
}

// replaced reports whether another write has certainly followed w before a time.
func (r rawRecord) replaced(key string, w *rawWrite, before uint64) bool {
	return slices.ContainsFunc(r[key], func(next *rawWrite) bool { return w.acknowledged < next.began && next.acknowledged < before })
}

// rawJudge compares the events of a raw watch with the record.
type rawJudge struct {
	*Run
	span
	rows map[string]rawRow
}

// rawRow is a key in a watcher's copy.
type rawRow struct {
	value string
	live  bool // it has had a change since its last reset; the first may repeat or skip writes
}

func (j *rawJudge) onEvent(e *kv.Event) error {
	switch e.Kind {
	case kv.EventReset:
		maps.DeleteFunc(j.rows, func(key string, _ rawRow) bool { return spanOf(e.From, e.To).has(key) })
	case kv.EventResolved:
		for _, key := range slices.Sorted(maps.Keys(j.raw)) {
			current := func(w *rawWrite) bool { return !j.raw.replaced(key, w, uint64(e.Position.Time)) }
			if value := j.rows[key].value; j.has(key) && !j.raw.wrote(key, value, current) {
				return fmt.Errorf("%q still has the value %q", key, value)
			}
		}
	default:
		key := string(e.Key)
		was := j.rows[key]
		follows := func(next *rawWrite) bool {
			return e.Contents || j.raw.wrote(key, was.value, func(last *rawWrite) bool {
				return last.began < next.acknowledged && (!was.live || last != next && !j.raw.replaced(key, last, next.began))
			})
		}
		if !j.has(key) || !j.raw.wrote(key, string(e.Value), follows) {
			return fmt.Errorf("no such write follows that of %q", was.value)
		}
		if j.rows[key] = (rawRow{string(e.Value), !e.Contents}); !e.Contents {
			j.count(sim.WatchedRawChanges)
		}
	}
	return nil
}
