package client

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

// Regions returns the cache of c.
func Regions(c *Client) *cache.Cache { return c.regions }

// Address returns the address to which c sends the requests for a store.
func Address(ctx context.Context, c *Client, id uint64) (string, error) {
	s, err := c.stores.Get(ctx, id)
	if err != nil {
		return "", err
	}
	return s.Addr, nil
}

// Resolve looks up the address of a store again, as c does when the watch reports another.
func Resolve(ctx context.Context, c *Client, id uint64) error {
	_, err := c.stores.Resolve(ctx, id)
	return err
}

// Reworded returns the refusal with another text, and with the cause that its store has sent.
func (e *Refused) Reworded() *Refused { return &Refused{Op: e.Op, Reason: "other words", sent: e.sent} }
