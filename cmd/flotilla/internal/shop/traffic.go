package shop

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// tick is the time between two groups of requests. A timer for each request costs more CPU.
	tick = 50 * time.Millisecond

	// requestTimeout and maxInFlight bound what waits for a region without a leader. The second is
	// more than is started within the first, so that the other regions keep their load.
	requestTimeout = 2 * time.Second
	maxInFlight    = 1024
)

// A flow is one kind of request.
type flow struct {
	rate func(elapsed time.Duration) float64    // requests per second
	send func(ctx context.Context, n int) error // sends the flow's request number n
}

func (s *Shop) flows() []flow {
	read := func(t table, pick func(table) int) func(context.Context, int) error {
		return func(ctx context.Context, _ int) error { return s.get(ctx, t.key(pick(t))) }
	}
	write := func(t table) func(context.Context, int) error {
		return func(ctx context.Context, n int) error {
			return s.put(ctx, client.Pair{Key: t.key(anyKey(t)), Value: t.value(n)})
		}
	}
	return []flow{
		{wave(110, 20, 7*time.Minute), read(users, popularKey)},
		{steady(50), read(items, func(t table) int { return t.keys/2 + popularKey(t) })},
		{wave(40, 35, 3*time.Minute), read(sessions, anyKey)},
		{wave(6, 5, 3*time.Minute), write(sessions)},
		{steady(20), read(carts, anyKey)},
		{steady(6), write(carts)},
		{steady(15), func(ctx context.Context, n int) error {
			return s.put(ctx, client.Pair{Key: orders.key(n), Value: orders.value(rand.Int())})
		}},
		{bursts(80, 10*time.Second, time.Minute), func(ctx context.Context, n int) error {
			const page = 20
			return s.scan(ctx, client.Scan{From: items.key(n * page), Limit: page})
		}},
	}
}

func anyKey(t table) int { return rand.IntN(t.keys) }

// popularKey picks one of the first sixteenth of the keys in half of all cases.
func popularKey(t table) int { return int(math.Pow(rand.Float64(), 4) * float64(t.keys)) }

func steady(rate float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return rate }
}

// wave returns a rate that swings around its mean.
func wave(mean, swing float64, period time.Duration) func(time.Duration) float64 {
	return func(elapsed time.Duration) float64 {
		return mean + swing*math.Sin(2*math.Pi*elapsed.Seconds()/period.Seconds())
	}
}

// bursts returns a rate that is zero except in the last part of each period.
func bursts(rate float64, length, period time.Duration) func(time.Duration) float64 {
	return func(elapsed time.Duration) float64 {
		if elapsed%period < period-length {
			return 0
		}
		return rate
	}
}

// Run sends requests until ctx ends. It ignores failures, and does not make up for lost time.
func (s *Shop) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	inFlight := make(chan struct{}, maxInFlight)
	start := func(f flow, n int) {
		select {
		case inFlight <- struct{}{}:
		default:
			return
		}
		running.Go(func() {
			defer func() { <-inFlight }()
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			_ = f.send(ctx, n) // the user is invited to kill stores
		})
	}
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	flows := s.flows()
	due := make([]float64, len(flows)) // requests of each flow so far
	for elapsed := time.Duration(0); ; elapsed += tick {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		for i, f := range flows {
			next := int(due[i])
			for due[i] += f.rate(elapsed) * tick.Seconds(); next < int(due[i]); next++ {
				start(f, next)
			}
		}
	}
}
