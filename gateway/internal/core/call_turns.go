package core

import "context"

// heavyBytes is the size from which a read or a message takes turns with those of its application.
const heavyBytes = 256 << 10

// Pace waits for the call's turn if it has read much. total is what it has read so far, for which it
// must then hold memory again. The turn lasts until EndTurn or End.
func (c *Call) Pace(ctx context.Context, total int) (err error) {
	if total <= heavyBytes || c.endTurn != nil {
		return nil
	}

	// The calls in the queue could otherwise keep all memory, which cannot be taken back from them,
	// while the call that has the turn waits for it.
	c.response.Release()
	c.endTurn, err = c.service.reading.Take(ctx, c.application)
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
