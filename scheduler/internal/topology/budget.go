package topology

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/env"
)

// The budget of all watchers together.
const (
	messagesPerSecond = 15_000
	burstMessages     = 20

	bytesPerSecond = 64 << 20
	burstBytes     = 1 << 20
	smallMessage   = 2 << 10 // not counted in bytes, so that it does not wait behind large ones
)

// budget keeps watchers from taking the processors from heartbeats and timestamps. A thousand
// goroutines that send at the same moment would queue up before those. So watchers take turns, and
// each gets all the changes that have come until its turn. More watchers then mean longer delays
// and larger messages, but no more work.
type budget struct{ messages, bytes *rate.Limiter }

func newBudget() budget {
	return budget{rate.NewLimiter(messagesPerSecond, burstMessages), rate.NewLimiter(bytesPerSecond, burstBytes)}
}

func (b budget) awaitTurn(ctx context.Context) error {
	return env.Real().Sleep(ctx, b.messages.Reserve().Delay())
}

func (b budget) awaitBandwidth(ctx context.Context, m *Message) error {
	size := m.size()
	if size <= smallMessage {
		return nil
	}
	return env.Real().Sleep(ctx, b.bytes.ReserveN(time.Now(), min(size, burstBytes)).Delay())
}
