package main

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/flotillakv/flotilla/kv/client"
)

// Cache is a copy of a range of transactional keys. It advances from one resolved mark to the next,
// so it always equals the cluster at some timestamp, and never has a part of a transaction.
type Cache struct {
	mu       sync.RWMutex
	values   map[string]string
	at       client.Timestamp
	advanced chan struct{} // closed and replaced at each mark
}

// NewCache returns a cache that is empty until Run has loaded it.
func NewCache() *Cache {
	return &Cache{values: make(map[string]string), advanced: make(chan struct{})}
}

// Run keeps the keys in [from, to) current, until ctx ends or the cluster rejects the watch.
func (c *Cache) Run(ctx context.Context, kv *client.Client, from, to []byte) error {
	for {
		// If the watch has fallen behind garbage collection, a new one replaces all contents.
		if err := c.follow(ctx, kv, from, to); !errors.Is(err, client.ErrTooOld) {
			return err
		}
	}
}

func (c *Cache) follow(ctx context.Context, kv *client.Client, from, to []byte) error {
	var pending []client.Event
	for e, err := range kv.Watch(ctx, client.Watch{From: from, To: to, Contents: true, Transactions: true}) {
		if err != nil {
			return err
		}
		pending = append(pending, e)
		if e.Kind == client.EventResolved {
			c.apply(pending)
			pending = nil
		}
	}
	return nil
}

func (c *Cache) apply(events []client.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range events {
		switch e.Kind {
		case client.EventPut:
			c.values[string(e.Key)] = string(e.Value)
		case client.EventDelete:
			delete(c.values, string(e.Key))
		case client.EventReset: // this visits every key, so a large cache needs an ordered tree
			maps.DeleteFunc(c.values, func(key, _ string) bool {
				return key >= string(e.From) && (len(e.To) == 0 || key < string(e.To))
			})
		case client.EventResolved:
			c.at = e.Position.Time
			close(c.advanced)
			c.advanced = make(chan struct{})
		}
	}
}

// Get returns the value of a key, without a request to the cluster.
func (c *Cache) Get(key string) (value string, found bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	value, found = c.values[key]
	return value, found
}

// Wait returns when the cache has all commits up to a timestamp. Pass the result of Client.Now to
// wait for the first contents, or to read your own writes.
func (c *Cache) Wait(ctx context.Context, at client.Timestamp) error {
	for {
		c.mu.RLock()
		reached, advanced := c.at >= at, c.advanced
		c.mu.RUnlock()
		if reached {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
