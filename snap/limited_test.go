package snap_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// limitedPair returns a sender with a file of about 60 KB, and a receiver. Both have the default
// time-outs and chunks, and the clock of the caller's synctest bubble.
func limitedPair(t *testing.T, send, receive snap.Limit) (a, b *snap.Manager, h *snap.Handle) {
	manager := func(store uint64) *snap.Manager {
		o := options(disk.New(store), store)
		o.Env, o.Config = env.Real(), snap.DefaultConfig()
		o.Config.Limits.Send, o.Config.Limits.Receive = send, receive
		return open(t, o)
	}
	e := memdb.New(memdb.Options{})
	fill(t, e, seeded(t), 200, 600)
	a, b = manager(1), manager(2)
	return a, b, build(t, a, e, key)
}

func sendOnce(t *testing.T, a, b *snap.Manager, h *snap.Handle) (seconds float64, err error) {
	began, got := time.Now(), make(chan *snap.Handle, 1)
	if err = a.Send(t.Context(), h, 2, serve(b, offer(h.Manifest()), got)); err == nil {
		(<-got).Release()
	}
	return time.Since(began).Seconds(), err
}

// A file that fits one chunk takes the time of one limit, not the sum of the sender's and the
// receiver's.
func TestTheLimitsOfBothSidesOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := snap.Limit{AtOnce: 1, BytesPerSecond: 10_000}
		a, b, h := limitedPair(t, l, l)
		took, err := sendOnce(t, a, b, h)
		require.NoError(t, err)
		require.InEpsilon(t, float64(h.Manifest().Bytes)/10_000, took, 0.05)
	})
}

// Neither side gives up while the receiver's limit holds a chunk for longer than a stall, and the
// file for longer than the deadline.
func TestASlowLimitIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 10
		a, b, h := limitedPair(t, snap.Limit{AtOnce: 1}, snap.Limit{AtOnce: 1, BytesPerSecond: rate})
		time.AfterFunc(time.Second, func() { // too late for smaller chunks
			a.SetReceiverRates(func(uint64) int64 { return rate })
		})
		time.AfterFunc(10*time.Minute, func() {
			if s := b.Status(); len(s.Transfers) != 1 || s.Transfers[0].Bytes < 590*rate || s.Transfers[0].Bytes > 610*rate {
				t.Errorf("the status does not show the progress within a chunk: %+v", s)
			}
		})
		took, err := sendOnce(t, a, b, h)
		require.NoError(t, err)
		require.Greater(t, took, snap.DefaultConfig().Deadline.Seconds())
	})
}

func TestSetbacksSayWhoRejectedWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, h := limitedPair(t, snap.Limit{AtOnce: 1}, snap.Limit{})
		_, err := sendOnce(t, a, b, h)
		require.Error(t, err)
		sender, receiver := a.Status().Setbacks, b.Status().Setbacks
		require.Len(t, sender, 1)
		require.False(t, sender[0].Busy, "its own limit has room")
		require.Len(t, receiver, 1)
		require.Equal(t, []any{snap.Receiving, key.Region, uint64(1), true},
			[]any{receiver[0].Work, receiver[0].Region, receiver[0].Store, receiver[0].Busy})

		require.NoError(t, b.SetLimits(snap.DefaultLimits()))
		_, err = sendOnce(t, a, b, h)
		require.NoError(t, err)
		require.Empty(t, append(a.Status().Setbacks, b.Status().Setbacks...))

		require.NoError(t, a.SetLimits(snap.Limits{}))
		require.Error(t, a.Send(context.Background(), h, 2, nil))
		require.True(t, a.Status().Setbacks[0].Busy)
		time.Sleep(time.Minute) //sleep: virtual time
		require.Empty(t, a.Status().Setbacks)
	})
}
