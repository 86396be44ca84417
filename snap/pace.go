package snap

import (
	"context"
	"time"
)

const (
	// stepsPerSecond is how often limited work moves. Sender and receiver both wait for their limits,
	// and only in small steps do these waits overlap instead of adding up.
	stepsPerSecond = 50

	// mostSharing is how many transfers may share a limit, as far as time-outs are concerned.
	mostSharing = 64

	// bufferedBytes is how far a sender can be ahead of its receiver: gRPC's window and two chunks.
	bufferedBytes = 3 << 20
)

// SetReceiverRates tells the manager how many bytes a second other stores receive at most; 0 is
// unknown. A send to such a store is not taken for stalled while the receiver's limit holds it up.
func (m *Manager) SetReceiverRates(rateOf func(store uint64) int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.receiverRate = rateOf
}

// rates returns the limit of the transfer's kind of work and, for a send, that of its receiver.
func (t *transfer) rates() (own, receiver int64) {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	if t.work == Sending && t.m.receiverRate != nil {
		receiver = t.m.receiverRate(t.store)
	}
	return t.m.limits.of(t.work).BytesPerSecond, receiver
}

// step returns how many of n bytes should move next.
func (t *transfer) step(n int64) int64 {
	own, receiver := t.rates()
	for _, rate := range [...]int64{own, receiver} {
		if rate > 0 {
			n = min(n, max(rate/stepsPerSecond, minChunkBytes))
		}
	}
	return n
}

// pace waits until the limit lets n received bytes pass. Each step counts as progress, because a whole
// chunk can take longer than StallAfter. The caller then calls moved.
func (t *transfer) pace(ctx context.Context, n int64) error {
	for n > 0 {
		step := t.step(n)
		if err := t.m.pacers[Receiving].Wait(ctx, int(step)); err != nil {
			return err
		}
		now := t.m.env.Now()
		t.mu.Lock()
		t.paced += step
		t.rate.add(now, int(step))
		t.mu.Unlock()
		t.m.mu.Lock()
		t.m.intake.add(now, int(step))
		t.m.mu.Unlock()
		n -= step
	}
	return nil
}

// allowances returns how much longer than StallAfter and Deadline the limits may make a transfer wait.
func (t *transfer) allowances() (stall, deadline time.Duration) {
	own, receiver := t.rates()
	return longestFor(min(t.total, bufferedBytes), receiver), max(longestFor(t.total, own), longestFor(t.total, receiver))
}

// longestFor returns how long bytes may take under a limit that they share with other transfers.
func longestFor(bytes, rate int64) time.Duration {
	if rate <= 0 {
		return 0
	}
	return time.Duration(min(bytes*mostSharing/rate, 1<<32)) * time.Second
}
