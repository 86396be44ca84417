package core

import (
	"context"
	"errors"
)

// heavyBytes is the size from which a read or a message takes turns with those of its application.
const heavyBytes = 256 << 10

// ErrNoTurn ends an attempt to read, which must wait for its turn.
var ErrNoTurn = errors.New("the read has no turn")

// TryTurn takes the call's turn if it has read much. total is what it has read so far. The result is
// nil or ErrNoTurn. The turn lasts until EndTurn or End.
func (c *Call) TryTurn(total int) error {
	if total <= heavyBytes || c.endTurn != nil {
		return nil
	}
	if c.endTurn = c.service.reading.Try(c.application); c.endTurn == nil {
		return ErrNoTurn
	}
	return nil
}

// TrySpareTurn takes a further turn for work that the call does in parallel, or returns nil.
func (c *Call) TrySpareTurn() (end func()) { return c.service.reading.Try(c.application) }

// AwaitTurn waits for the turn that TryTurn has not found. The call must have dropped its values, unless
// HoldList counts them. Thousands may wait here, and their memory could not be taken back.
func (c *Call) AwaitTurn(ctx context.Context) (err error) {
	c.response.Release()
	if c.endTurn, err = c.service.reading.Take(ctx, c.application); err != nil {
		return unavailable("this application has more large reads in progress than the gateway can serve in time: " +
			"try again, with fewer at a time")
	}
	return nil
}

// EndTurn must precede a wait for the client.
func (c *Call) EndTurn() {
	if c.endTurn != nil {
		c.endTurn()
		c.endTurn = nil
	}
}

// Encode runs a function that encodes a message of so many bytes, and must not block. Its turns are
// not those of reads, because a read may wait in its turn for the memory of this message. Encode may be
// called from any goroutine.
func (c *Call) Encode(ctx context.Context, bytes int, encode func() error) error {
	if bytes > heavyBytes {
		end, err := c.service.encoding.Take(ctx, c.application)
		if err != nil {
			return err
		}
		defer end()
	}
	return encode()
}
