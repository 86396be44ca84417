//go:build linux

package year

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// A register is a number in the cluster, which begins at 0.
type register interface {
	read(ctx context.Context) (int64, error)
	// advance adds one, on the condition that the register has this number.
	advance(ctx context.Context, from int64) error
}

// A counter advances a register, and checks it and a watch of it against the acknowledgements.
type counter struct {
	t               *testing.T
	name            string
	writer, watcher *pulse

	known  atomic.Int64 // the highest number that was acknowledged or read
	seen   atomic.Int64 // in the watch
	unsure bool         // the last write may have taken effect
}

func newCounter(t *testing.T, p *pulses, app string) *counter {
	return &counter{t: t, name: app, writer: p.add(app, "the writer"), watcher: p.add(app, "the watch")}
}

// count begins with a read, because the register may have been restored.
func (c *counter) count(writers *crew, r register) {
	c.unsure = true
	writers.repeat(c.name, 150*time.Millisecond, attempt(func(ctx context.Context) error { return c.step(ctx, r) }))
}

func (c *counter) step(ctx context.Context, r register) error {
	if c.unsure {
		n, err := r.read(ctx)
		if err != nil {
			return err
		}
		if known := c.known.Swap(n); n != known && n != known+1 {
			c.t.Errorf("%s: the register holds %d after the acknowledgement of %d", c.name, n, known)
		}
	}

	err := r.advance(ctx, c.known.Load())
	if c.unsure = err != nil; err == nil {
		c.known.Add(1)
		c.writer.beat()
	}
	return err
}

// see takes an event of the watch, which must have every number once.
func (c *counter) see(n int64) {
	if last := c.seen.Swap(n); n != last+1 {
		c.t.Errorf("%s: the watch has delivered %d after %d", c.name, n, last)
	}
	c.watcher.beat()
}

// awaitEvents waits until the watch has delivered the last write.
func (c *counter) awaitEvents() {
	wait.NoError(c.t, "the watch of "+c.name+" is complete", func() error {
		if seen, known := c.seen.Load(), c.known.Load(); seen < known {
			return fmt.Errorf("it has %d of %d", seen, known)
		}
		return nil
	})
	c.t.Logf("%s: %d writes, each with its event", c.name, c.known.Load())
}
