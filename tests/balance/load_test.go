package balance_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
)

// load sends requests at a steady rate.
type load struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
	sent    atomic.Int64
	errs    [loadWorkers]error
}

const loadWorkers = 16

// startLoad calls request with 0, 1, 2 and so on. A worker ends at its first error.
func (c *cluster) startLoad(perSecond int, request func(ctx context.Context, n int) error) *load {
	ctx, cancel := context.WithCancel(c.t.Context())
	l, pacer := &load{cancel: cancel}, env.NewPacer(env.Real(), int64(perSecond))
	for i := range l.errs {
		l.running.Go(func() {
			for l.errs[i] == nil && pacer.Wait(ctx, 1) == nil {
				n := l.sent.Add(1) - 1
				limited, cancel := context.WithTimeout(c.t.Context(), *patience)
				l.errs[i] = request(limited, int(n))
				cancel()
			}
		})
	}
	c.t.Cleanup(l.running.Wait)
	return l
}

// stop returns the number of requests, and the errors that the client has not retried away.
func (l *load) stop() (requests int, err error) {
	l.cancel()
	l.running.Wait()
	return int(l.sent.Load()), errors.Join(l.errs[:]...)
}

// data records what a test has written. It is safe for concurrent use.
type data struct {
	db *client.Client

	mu     sync.Mutex
	values map[string][]byte
	bytes  map[int]int // of keys and values, by range
}

func (c *cluster) newData() *data {
	return &data{db: c.db, values: map[string][]byte{}, bytes: map[int]int{}}
}

// write writes new rows to a range. It repeats a write whose outcome is unknown.
func (d *data) write(ctx context.Context, inRange int, pairs ...client.Pair) error {
	if err := again(func() error { return d.db.BatchPut(ctx, pairs, 0) }); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range pairs {
		d.values[string(p.Key)] = p.Value
		d.bytes[inRange] += len(p.Key) + len(p.Value)
	}
	return nil
}

func again(write func() error) error {
	for {
		if err := write(); !client.IsOutcomeUnknown(err) {
			return err
		}
	}
}

const rowBytes = 4 << 10

// fill writes about size bytes to a range. They cannot be compressed.
func (d *data) fill(ctx context.Context, inRange, size int) error {
	random := rand.NewChaCha8([32]byte{byte(inRange), byte(inRange >> 8)})
	pairs := make([]client.Pair, size/rowBytes)
	for i := range pairs {
		pairs[i] = client.Pair{Key: key(inRange, fmt.Sprint("fill", i)), Value: make([]byte, rowBytes)}
		_, _ = random.Read(pairs[i].Value) // it never fails
	}
	return d.write(ctx, inRange, pairs...)
}

func (d *data) size(ofRange int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bytes[ofRange]
}

// verify requires that the numbered ranges hold exactly what d has written.
func (c *cluster) verify(d *data) {
	pairs, err := c.db.Scan(c.t.Context(), client.Scan{From: key(0, "")})
	require.NoError(c.t, err)
	require.Equal(c.t, len(d.values), len(pairs), "rows")
	for _, p := range pairs {
		require.True(c.t, bytes.Equal(d.values[string(p.Key)], p.Value), "the value of %s", p.Key)
	}
}
