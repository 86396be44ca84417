//go:build unix

package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// rawCopy is a copy of all raw keys that a watch keeps. Raw keys cannot be read at a mark, so it is
// compared at the end. A later reset would hide a lost change from that comparison. Therefore a
// writer also puts and deletes new keys, and each mark must follow the writes acknowledged before it.
type rawCopy struct {
	kv              *client.Client
	watcher, writer task
	mark            atomic.Uint64

	mu     sync.Mutex
	keys   contents
	owed   []finalWrite
	events map[client.EventKind]int
}

// finalWrite is the last write of a key. An empty value is a deletion.
type finalWrite struct {
	key, value string
	before     client.Timestamp // it was acknowledged before this time
}

func startRawCopy(t *testing.T, kv *client.Client) *rawCopy {
	c := &rawCopy{kv: kv, keys: contents{}, events: map[client.EventKind]int{}}
	c.watcher, c.writer = startTask(t, "the raw copy", c.watch), startTask(t, "the raw copy's writer", c.write)
	c.watcher.await(t, "the mark", &c.mark, 1)
	return c
}

// write uses keys between those of the ledger, so that they lie in all regions.
func (c *rawCopy) write(ctx context.Context) error {
	random := rand.New(rand.NewPCG(*seed, 4000))
	for n := 0; ctx.Err() == nil; n++ {
		key, value := fmt.Sprintf("ledger/%02d/025/%d/", random.IntN(writers), n), "kept"
		err := c.kv.Put(ctx, []byte(key), []byte(value))
		switch {
		case err == nil && n%100 == 10:
			value, err = "", c.kv.DeleteRange(ctx, []byte(key), []byte(key+"end"))
		case err == nil && n%2 == 0:
			value, err = "", c.kv.Delete(ctx, []byte(key))
		}
		if err != nil {
			continue
		}
		if now, err := c.kv.Now(ctx); err == nil {
			c.mu.Lock()
			c.owed = append(c.owed, finalWrite{key, value, now})
			c.mu.Unlock()
		}
	}
	return nil
}

func (c *rawCopy) watch(ctx context.Context) error {
	var pending []client.Event // so that verify never sees a reset without its contents
	for e, err := range c.kv.Watch(ctx, client.Watch{Raw: true}) {
		if pending = append(pending, e); err == nil && e.Kind == client.EventResolved {
			err, pending = c.advance(pending, e.Position.Time), pending[:0]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *rawCopy) advance(events []client.Event, mark client.Timestamp) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range events {
		c.events[e.Kind]++
		c.keys.apply(e)
	}
	for ; len(c.owed) > 0 && c.owed[0].before <= mark; c.owed = c.owed[1:] {
		if w := c.owed[0]; c.keys[w.key] != w.value {
			return fmt.Errorf("%s is %q at the mark %d, but %q was acknowledged before %d", w.key, c.keys[w.key], mark, w.value, w.before)
		}
	}
	c.mark.Store(uint64(mark))
	return nil
}

// verify compares the copy with a scan, after all other writers have stopped.
func (c *rawCopy) verify(t *testing.T) {
	c.writer.stop()
	var copied, before contents
	for ctx := within(t, 30*time.Second); ; { // a write with an unknown outcome may still take effect
		scanned, err := scanPrefix(ctx, bulk.Cluster{KV: c.kv}, 0, "")
		check(t, err)
		if before != nil && maps.Equal(before, scanned) {
			break
		}
		c.watcher.await(t, "the mark", &c.mark, present(t, c.kv))
		c.mu.Lock()
		copied, before = maps.Clone(c.keys), scanned
		c.mu.Unlock()
	}
	c.watcher.stop()
	t.Logf("the raw copy has %d keys, after the events %v", len(copied), c.events)
	if err := copied.compare(before); err != nil {
		t.Errorf("the raw copy: %v", err)
	}
}
