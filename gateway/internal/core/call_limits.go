package core

import (
	"context"
	"math"
	"sync"

	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
)

// Grow adds to the size of the request, and waits like Begin.
func (c *Call) Grow(ctx context.Context, bytes int64) error {
	c.requestBytes += max(bytes, 0)
	if c.request.tryBytes(c.requestBytes) {
		return nil
	}

	place := c.service.arriving.shareFor(c.application)
	if err := place.take(); err != nil {
		return err
	}
	defer place.Release()

	return c.request.awaitBytes(ctx, c.requestBytes)
}

// Park counts a call that may last for days separately, so that such calls cannot keep out the
// requests for which they wait. end is called if another application needs the place.
func (c *Call) Park(end func(cause error)) error {
	if err := c.holdPlace(&c.parked, c.service.parked, end); err != nil {
		return err
	}
	c.place.Release()
	return nil
}

func (c *Call) holdPlace(place *share, of *resource, end func(cause error)) error {
	*place = of.shareFor(c.application)
	if err := place.take(); err != nil {
		return err
	}
	place.offer(0, func() { end(of.exhausted()) })
	return nil
}

// HoldList waits for the place and the memory of a streamed list. The memory counts as part of the
// request, because the stream keeps it while it waits for the memory of a response.
func (c *Call) HoldList(ctx context.Context) (release func(), _ error) {
	waiting, cancel := context.WithTimeout(ctx, c.service.timeout)
	defer cancel()

	c.list = c.service.lists.shareFor(c.application)
	place := &c.list
	if place.Wait(waiting, 1) != nil {
		place.noteLimit()
		return nil, place.of.exhausted()
	}
	if err := c.Grow(ctx, ListBytes); err != nil {
		place.Release()
		return nil, err
	}

	place.offer(listGrace, c.interrupt)
	return place.Release, nil
}

// PauseList follows the client of a streamed list during one message. After stalled, the list is
// interrupted as soon as its place or its memory is needed, even by its own application. resume ends
// that, and must be called before the call is used again. stalled may be called from any goroutine.
func (c *Call) PauseList() (stalled, resume func()) {
	var decided sync.Once // a stall that is reported after resume has no effect
	marked := false

	stalled = func() {
		decided.Do(func() {
			marked = true
			for _, s := range []*share{&c.list, &c.request} {
				s.offer(0, c.interrupt)
				s.MarkStalled()
			}
		})
	}
	resume = func() {
		decided.Do(func() {})
		if marked {
			c.request.Keep()
			c.list.offer(listGrace, c.interrupt)
		}
	}
	return stalled, resume
}

type interruptKey struct{}

// WithInterrupt returns the context for a request that can be ended without closing its connection.
// interrupt must not block.
func WithInterrupt(ctx context.Context, interrupt func()) context.Context {
	return context.WithValue(ctx, interruptKey{}, interrupt)
}

func interruptOf(ctx context.Context, conn *connection) func() {
	if interrupt, has := ctx.Value(interruptKey{}).(func()); has {
		return interrupt
	}
	return conn.disconnect
}

// AwaitClient says that the call waits for its client to send or receive, until ResumeWork or End. If
// that takes long, and its application has more than its share of the memory, it may be disconnected.
func (c *Call) AwaitClient() {
	if c.request.Amount()+c.response.Amount() > 0 {
		c.request.offer(clientGrace, c.interrupt)
		c.response.offer(clientGrace, c.interrupt)
	}
}

// ResumeWork ends AwaitClient.
func (c *Call) ResumeWork() {
	c.request.Keep()
	c.response.Keep()
}

// MarkStalled says that the client of AwaitClient has long stopped reading. It is then disconnected as
// soon as its memory is needed. MarkStalled may be called from any goroutine.
func (c *Call) MarkStalled() { c.response.MarkStalled() }

// TryHold raises the memory for the call's response to a total, if that is possible at once.
func (c *Call) TryHold(total int) bool { return c.response.tryBytes(int64(total)) }

// GrowHold is like TryHold, but waits briefly, so that a long read need not begin again.
func (c *Call) GrowHold(ctx context.Context, total int) bool {
	if c.TryHold(total) {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, growthWait)
	defer cancel()
	return c.response.Wait(ctx, int64(total+total/8)) == nil // or it would wait for every key
}

// AwaitHold waits for the memory that TryHold has not found. The call must have dropped its values.
func (c *Call) AwaitHold(ctx context.Context, total int) error {
	twice := 2 * c.response.Amount() // so that a long read starts again only a few times
	c.response.Release()
	return c.response.awaitBytes(ctx, max(int64(total), twice))
}

// LargestResponse returns the memory that one response may take. gRPC's clients accept less than 2 GiB.
func (s *Service) LargestResponse() int { return int(min(s.responses.Largest(), math.MaxInt32)) }

// NoteLargeResponse reports that the call has failed because of LargestResponse.
func (c *Call) NoteLargeResponse() { c.service.reached(c.application, linkcheck.LimitResponseSize) }

// Message is the memory of one response of a stream, or of one read of a call that waits.
type Message struct {
	share
	interrupt func()
}

// HoldMessage waits for the memory of a Message, which the caller must release. It may be called from
// any goroutine.
func (c *Call) HoldMessage(ctx context.Context, bytes int) (*Message, error) {
	m := &Message{c.service.responses.shareFor(c.application), c.interrupt}
	return m, m.awaitBytes(ctx, int64(bytes))
}

// AwaitClient is like that of a Call.
func (m *Message) AwaitClient() { m.offer(clientGrace, m.interrupt) }
