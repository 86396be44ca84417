//go:build unix

package cluster

import (
	"context"
	"fmt"
	"maps"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// contents are keys with their values.
type contents map[string]string

// scanPrefix reads the keys with a prefix, which it removes from them.
func scanPrefix(ctx context.Context, c bulk.Cluster, at client.Timestamp, prefix string) (contents, error) {
	found := contents{}
	for row, err := range c.Rows(ctx, at, []byte(prefix), base.PrefixEnd([]byte(prefix))) {
		if err != nil {
			return nil, err
		}
		found[string(row.Key[len(prefix):])] = string(row.Value)
	}
	return found, nil
}

func (c contents) apply(e client.Event) {
	switch e.Kind {
	case client.EventPut:
		c[string(e.Key)] = string(e.Value)
	case client.EventDelete:
		delete(c, string(e.Key))
	case client.EventReset:
		maps.DeleteFunc(c, func(key, _ string) bool { return key >= string(e.From) && (len(e.To) == 0 || key < string(e.To)) })
	}
}

// compare names a key in which c differs from a scan.
func (c contents) compare(scanned contents) error {
	for _, side := range []contents{c, scanned} {
		for key := range side {
			got, has := c[key]
			if want, exists := scanned[key]; got != want || has != exists {
				return fmt.Errorf("%q is %.20q (%d bytes, found: %v), and in a scan %.20q (%d bytes, found: %v)", key, got, len(got), has, want, len(want), exists)
			}
		}
	}
	return nil
}

// task runs beside a test until the test stops it. An earlier error fails the test.
type task struct {
	cancel context.CancelFunc
	ended  chan struct{}
}

func startTask(t *testing.T, name string, run func(context.Context) error) task {
	ctx, cancel := context.WithCancel(t.Context())
	k := task{cancel, make(chan struct{})}
	go func() {
		defer close(k.ended)
		if err := run(ctx); ctx.Err() == nil {
			t.Errorf("%s: %v", name, err)
		}
	}()
	t.Cleanup(k.stop)
	return k
}

func (k task) stop() {
	k.cancel()
	<-k.ended
}

// await waits until a number that the task raises has reached least.
func (k task) await(t *testing.T, what string, number *atomic.Uint64, least uint64) {
	t.Helper()
	check(t, process.Poll(within(t, 15*time.Second), 10*time.Millisecond, func() error {
		select {
		case <-k.ended:
			t.FailNow()
		default:
		}
		if n := number.Load(); n < least {
			return fmt.Errorf("%s is %d, and does not reach %d", what, n, least)
		}
		return nil
	}))
}

func present(t *testing.T, kv *client.Client) uint64 {
	t.Helper()
	now, err := kv.Now(within(t, 30*time.Second))
	check(t, err)
	return uint64(now)
}
