package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
)

const (
	// keySpace is how many keys of one length key makes.
	keySpace = 100_000_000

	// keyStride has no divisor in common with keySpace, so that i*keyStride modulo keySpace is
	// another number for each i. It is the golden section of it, so that any run of them
	// is spread evenly over the space.
	keyStride = 61_803_399
)

// writer puts new keys and overwrites old ones, in turn. No other writer has its keys.
type writer struct {
	id, writers int
	most        int // keys
	valueSize   int
	rand        *rand.Rand
	puts        int
	versions    []uint32 // of its keys: which put of the key is the last
}

func newWriter(id, writers, most, valueSize int) *writer {
	return &writer{id: id, writers: writers, most: most, valueSize: valueSize, rand: rand.New(rand.NewPCG(2, uint64(id)))}
}

func (w *writer) key(i int) int { return (i*w.writers + w.id) * keyStride % keySpace }

// value is what the last put of a key wrote.
func (w *writer) value(i int) []byte {
	k, version := w.key(i), uint64(w.versions[i])
	return value(w.valueSize, k, version, rand.New(rand.NewPCG(uint64(k), version)))
}

// next chooses a key and gives it a new version.
func (w *writer) next() int {
	i := len(w.versions)
	if w.puts%2 == 0 && i < w.most {
		w.versions = append(w.versions, 0)
	} else {
		i = w.rand.IntN(i)
	}
	w.puts++
	w.versions[i]++
	return i
}

func (w *writer) run(ctx context.Context, s side, p *measure.Pace, m *monitor) error {
	return p.Repeat(func(due time.Time) error {
		i := w.next()
		if err := w.put(ctx, s, key(w.key(i)), w.value(i), m); err != nil {
			return err
		}
		m.answered(due, time.Now())
		return nil
	})
}

// put tries until it is answered, as users do.
func (w *writer) put(ctx context.Context, s side, key, value []byte, m *monitor) error {
	for {
		err := s.put(ctx, w.id, key, value)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		m.failed(err)
		time.Sleep(10 * time.Millisecond)
	}
}

// readBackSome compares some keys of each writer with what it put last.
func readBackSome(ctx context.Context, s side, writers []*writer) (checked int, err error) {
	for _, w := range writers {
		for range min(len(w.versions), max(1, 2000/len(writers))) {
			i := w.rand.IntN(len(w.versions))
			k := key(w.key(i))
			got, err := s.get(ctx, w.id, k)
			if err != nil {
				return checked, fmt.Errorf("read back: %w", err)
			}
			if !bytes.Equal(got, w.value(i)) {
				return checked, fmt.Errorf("read back: %s does not hold what was acknowledged", k)
			}
			checked++
		}
	}
	return checked, nil
}
