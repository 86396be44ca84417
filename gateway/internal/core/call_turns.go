package core

import "context"

const (
	// heavyBytes is the size from which a read or a message takes turns with those of its application.
	heavyBytes = 256 << 10

	// turnBytes is how much a call reads in one turn, so that shorter lists can pass a long one.
	turnBytes = 64 << 20
)

// Pace waits for the call's turn if it has read much. total is what it has read so far. The turn lasts
// until EndTurn or End.
func (c *Call) Pace(ctx context.Context, total int) (err error) {
	if total <= heavyBytes || c.endTurn != nil && total < c.turnUntil {
		return nil
	}

	c.EndTurn()
	c.endTurn, err = c.service.reading.Take(ctx, c.application)
	c.turnUntil = total + turnBytes
	return err
}

// EndTurn must precede a wait for the client.
func (c *Call) EndTurn() {
	if c.endTurn != nil {
		c.endTurn()
		c.endTurn = nil
	}
}

// Encode runs a function that encodes a message of so many bytes, and must not block. Its turns are
// not those of Pace, because a read may wait in its turn for the memory of this message. Encode may be
// called from any goroutine.
func (c *Call) Encode(ctx context.Context, bytes int, encode func() ([]byte, error)) ([]byte, error) {
	if bytes > heavyBytes {
		end, err := c.service.encoding.Take(ctx, c.application)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	return encode()
}
