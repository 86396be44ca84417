package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// drainTimeout is how long store remove --wait follows a store, unless --timeout says otherwise.
	drainTimeout = 24 * time.Hour

	// drainEvery is the pause between two looks at the store, for each of which the scheduler goes
	// through all regions.
	drainEvery = time.Second

	// pollTimeout is when one look is given up, and somebody told that the scheduler is away.
	pollTimeout = 10 * time.Second
)

// pollStore asks the scheduler that leads for a store.
func (f *clusterFlags) pollStore(ctx context.Context, c *scheduler.Client, id uint64) (s *admin.Store, raw json.RawMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	if _, err := c.IsBootstrapped(ctx); err != nil { // finds the leader anew if it has changed
		return nil, nil, err
	}
	addr, err := c.LeaderAddr(ctx)
	if err != nil {
		return nil, nil, err
	}
	err = f.withAPIAt(addr, func(api *admin.Client) (err error) {
		s, raw, err = api.Store(ctx, id)
		return err
	})
	return s, raw, err
}

// followDrain returns when the store is removed, also when the scheduler restarts meanwhile.
func (a *app) followDrain(ctx context.Context, s *admin.Store, poll func(context.Context) (*admin.Store, json.RawMessage, error)) (raw json.RawMessage, err error) {
	began, first, away := time.Now(), s.Status.RegionCount, false
	for said := first; s.Store.StateName != "Tombstone"; {
		if left := s.Status.RegionCount; left != said {
			said = left
			fmt.Fprintln(a.err, removalProgress(s)+timeLeft(time.Since(began), first-left, left))
		}
		select {
		case <-time.After(drainEvery):
		case <-ctx.Done():
		}
		next, answer, err := poll(ctx)
		switch {
		case err == nil:
			s, raw, away = next, answer, false
		case ctx.Err() != nil || !schedulerAway(err):
			return nil, leaves(ctx, err, removalProgress(s), fmt.Sprintf("flotilla store list; flotilla store keep %d ends it", s.Store.ID))
		case !away:
			away = true
			fmt.Fprintf(a.err, "%v; still waiting\n", err)
		}
		if s.Store.NodeStateName == "Serving" {
			return nil, &notMet{fmt.Sprintf("store %d stays: its removal was taken back", s.Store.ID)}
		}
	}
	return raw, nil
}

// schedulerAway reports whether a question may be answered when a scheduler leads again.
func schedulerAway(err error) bool {
	return exitCode(err) == exitUnreachable || errors.As(err, new(*url.Error))
}

// timeLeft is how long the rest takes if it goes on as it has gone; empty when nobody can tell.
func timeLeft(took time.Duration, moved, left int) string {
	if moved <= 0 || left == 0 {
		return ""
	}
	return fmt.Sprintf(" (about %v to go)", max(time.Second, time.Duration(float64(took)*float64(left)/float64(moved)).Round(time.Second)))
}
