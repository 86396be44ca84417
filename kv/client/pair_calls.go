package client

import (
	"context"
	"errors"
	"iter"
)

// The Client of a pair has no field but pair. Each exported method therefore begins with one of the
// functions in this file, or calls only methods that do.

// lastSite returns c, or for a pair the client of the site that it has chosen last. It is for calls
// that only one site can serve, because they concern its timestamps or locks.
func (c *Client) lastSite() *Client {
	if c.pair == nil {
		return c
	}
	return c.pair.choice.Load().client
}

// run calls the site that serves. It waits while there is none, and repeats the whole call after an
// error that shows both that the call had no effect and that the site has stopped serving.
func (p *pair) run(ctx context.Context, call func(*service) error) error {
	r := retrier{env: p.options.Env, client: p.ctx, op: "find the site that serves", budget: p.budget}
	for p.ctx.Err() == nil {
		c := p.choice.Load()
		err := c.obstacle
		if err == nil {
			if err = call(c.service); !c.endedBy(ctx, err) {
				return err
			}
		}
		if err := r.pause(ctx, lookup, err, 0); err != nil {
			return err
		}
	}
	return ErrClosed
}

// endedBy reports whether a call has failed without effect, because the service has ended.
func (s *service) endedBy(ctx context.Context, err error) bool {
	switch {
	case err == nil || IsOutcomeUnknown(err):
		return false
	case errors.Is(err, ErrNotServing):
		return true
	case errors.Is(err, ErrTooOld), errors.Is(err, ErrKeyspaceNotFound), errors.Is(err, ErrWrongKeyspace):
		// A client that was paused or cut off may have missed a switch there and back.
		catalog, err := s.client.locator.Locator.(locator).role(ctx)
		return s.ctx.Err() != nil || err == nil && catalog.Standby.Since != s.since
	}
	return false
}

// onSite is pair.run for a method that returns only an error.
func onSite(ctx context.Context, c *Client, call func(*Client) error) error {
	return c.pair.run(ctx, func(s *service) error { return call(s.client) })
}

// onSite1 is pair.run for a method with one result.
func onSite1[A any](ctx context.Context, c *Client, call func(*Client) (A, error)) (a A, err error) {
	err = onSite(ctx, c, func(c *Client) (err error) {
		a, err = call(c)
		return err
	})
	return a, err
}

// onSite2 is pair.run for a method with two results.
func onSite2[A, B any](ctx context.Context, c *Client, call func(*Client) (A, B, error)) (a A, b B, err error) {
	err = onSite(ctx, c, func(c *Client) (err error) {
		a, b, err = call(c)
		return err
	})
	return a, b, err
}

// rangeOnSite is pair.run for an iterator. It changes sites only before the first element.
func rangeOnSite[T any](ctx context.Context, c *Client, read func(*Client) iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		begun := false
		err := onSite(ctx, c, func(c *Client) error {
			for element, err := range read(c) {
				if err != nil && !begun {
					return err
				}
				begun = true
				if !yield(element, err) {
					break
				}
			}
			return nil
		})
		if err != nil {
			var none T
			yield(none, err)
		}
	}
}

// watch runs a watch at one site after the other. Each site has its own timestamps, and may lack changes
// that the caller has received, so the watch continues with the present contents.
func (p *pair) watch(ctx context.Context, w Watch, yield func(Event, error) bool) {
	first, begun := p.choice.Load().service, false
	for {
		err := p.run(ctx, func(s *service) error {
			here := w
			replaced := begun || w.After.Time != 0 && (s != first || !s.client.hasPosition(w.After))
			if replaced {
				here.After, here.Contents = Position{}, true
			}

			for e, err := range s.client.Watch(ctx, here) {
				if err != nil {
					return err
				}
				if replaced && e.Kind == EventReset {
					e.DeletedAt = max(e.DeletedAt, Timestamp(s.since))
				}
				begun = true
				if !yield(e, nil) {
					break
				}
			}
			return nil
		})

		switch {
		case err == nil:
			return
		case !begun || !errors.As(err, new(*Unavailable)): // a watch that has begun outlasts the budget
			yield(Event{}, err)
			return
		}
	}
}

// hasPosition reports whether a position is in the history of a pair's site since its last promotion.
func (c *Client) hasPosition(at Position) bool {
	return (at.Cluster == 0 || at.Cluster == c.options.ClusterID) && uint64(at.Time) >= c.promoted
}
