package rawsuite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"
)

const (
	stormWriters = 4
	stormKeys    = 20 // of each writer
	// stormPatience is what an operation may take, a failover included; only while a
	// majority is down may it end without an answer.
	stormPatience = 20 * time.Second
)

// Storm writes and reads for as long as FLOTILLA_STORM says, while its caller
// lets stores fail, and at the end holds what is there against what was acknowledged.
// No operation may end with an error but that of its deadline, or because the client
// had given up by then: its own budget of pauses is as long.
func Storm(t *testing.T) {
	if os.Getenv("FLOTILLA_STORM") == "" {
		t.Skip("SKIPPED: FLOTILLA_STORM is not set; `make campaign NAME=chaos` runs this")
	}
	lasts := must(time.ParseDuration(os.Getenv("FLOTILLA_STORM")))
	s := open(t, read(t))
	ctx, cancel := context.WithTimeout(context.Background(), lasts)
	defer cancel()
	writers := make([]stormWriter, stormWriters)
	var running sync.WaitGroup
	for id := range writers {
		w := &writers[id]
		*w = stormWriter{suite: s, id: id, rand: rand.New(rand.NewPCG(s.seed, uint64(id))), keys: make([]stormKey, stormKeys)}
		running.Go(func() {
			for ctx.Err() == nil && w.err == nil {
				w.err = w.step()
			}
		})
	}
	running.Wait()
	done, late := 0, 0
	for id := range writers {
		w := &writers[id]
		check(t, w.err)
		for i := range w.keys {
			check(t, w.read(i, 60*time.Second))
		}
		done, late = done+w.done, late+w.late
	}
	t.Logf("%d operations, %d ended with their deadline", done, late)
	if done < 100 || late > done/20 {
		t.Error("too few for a test, or too many that were late")
	}
}

// stormWriter is the only one who writes its keys.
type stormWriter struct {
	*suite
	id         int
	rand       *rand.Rand
	keys       []stormKey
	done, late int
	err        error
}

// stormKey is what one key may hold: the value acknowledged last, or one of those
// after it whose outcome is unknown.
type stormKey struct {
	last int // 0: absent
	sent int
}

func (w *stormWriter) step() error {
	i := w.rand.IntN(len(w.keys))
	if w.rand.IntN(3) == 0 {
		return w.read(i, stormPatience)
	}
	k := &w.keys[i]
	k.sent++
	ctx, cancel := context.WithTimeout(context.Background(), stormPatience)
	defer cancel()
	began := time.Now()
	err := w.client.Put(ctx, w.key(i), []byte(fmt.Sprint(k.sent)))
	if err == nil {
		k.last = k.sent
	}
	return w.account("put", time.Since(began), err)
}

func (w *stormWriter) key(i int) []byte {
	return []byte(fmt.Sprintf("storm/%d/%d/%d", w.seed, w.id, i))
}

// read holds a key against what its writer knows.
func (w *stormWriter) read(i int, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	began := time.Now()
	value, err := w.client.Get(ctx, w.key(i))
	if err != nil {
		return w.account("get", time.Since(began), err)
	}
	found, k := 0, &w.keys[i]
	if value != nil {
		if _, err := fmt.Sscan(string(value), &found); err != nil {
			return fmt.Errorf("%s holds %q", w.key(i), value)
		}
	}
	if found < k.last || found > k.sent {
		return fmt.Errorf("%s holds %d; %d was acknowledged last and %d sent", w.key(i), found, k.last, k.sent)
	}
	return w.account("get", 0, nil)
}

// account counts an outcome. Only to be late is no failure.
func (w *stormWriter) account(what string, took time.Duration, err error) error {
	w.done++
	if errors.Is(err, context.DeadlineExceeded) || (err != nil && took > stormPatience*3/4) {
		w.late++
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s, after %v: %w", what, took, err)
	}
	return nil
}
