package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// drainTimeout is the default time-out of store remove --wait.
	drainTimeout = 24 * time.Hour

	// drainEvery is the interval between polls. Each poll makes the scheduler scan all regions.
	drainEvery = time.Second

	// pollTimeout limits one poll. After it the command reports that the scheduler is unavailable.
	pollTimeout = 10 * time.Second
)

// pollStore fetches a store from the current leader of the schedulers.
func (f *clusterFlags) pollStore(ctx context.Context, c *scheduler.Client, id uint64) (s *admin.Store, raw json.RawMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	err = f.AtLeader(ctx, c, func(api *admin.Client) (err error) {
		s, raw, err = api.Store(ctx, id)
		return err
	})
	return s, raw, err
}

// followDrain waits until the store is removed, even across restarts of the scheduler.
func followDrain(ctx context.Context, con *command.Console, s *admin.Store, poll func(context.Context) (*admin.Store, json.RawMessage, error)) (raw json.RawMessage, err error) {
	began, first, away := time.Now(), s.Status.RegionCount, false
	for said := first; s.Store.StateName != "Tombstone"; {
		if left := s.Status.RegionCount; left != said {
			said = left
			text := removalProgress(s)
			if s.Leaving == nil || s.Leaving.Progress == 0 { // the first release estimates nothing
				text += timeLeft(time.Since(began), first-left, left)
			}
			fmt.Fprintln(con.Err, text)
		}
		_ = env.Real().Sleep(ctx, drainEvery)
		next, answer, err := poll(ctx)
		switch {
		case err == nil:
			s, raw, away = next, answer, false
		case ctx.Err() != nil || !command.SchedulerUnavailable(err):
			return nil, command.StoppedWaiting(ctx, err, removalProgress(s), fmt.Sprintf("flotilla store list; flotilla store keep %d stops it", s.Store.ID))
		case !away:
			away = true
			fmt.Fprintf(con.Err, "%v; still waiting\n", err)
		}
		if s.Store.NodeStateName == "Serving" {
			return nil, command.NotMet(fmt.Sprintf("store %d stays: its removal was canceled", s.Store.ID))
		}
	}
	return raw, nil
}

// timeLeft estimates the remaining time from the rate so far. It returns "" until a tenth of the
// replicas has moved and five seconds have passed.
func timeLeft(took time.Duration, moved, left int) string {
	if took < 5*time.Second || 9*moved < left || left == 0 {
		return ""
	}
	return toGo(took.Seconds() * float64(left) / float64(moved))
}

func toGo(seconds float64) string {
	return fmt.Sprintf(" (about %v to go)", max(time.Second, time.Duration(seconds*float64(time.Second)).Round(time.Second)))
}
