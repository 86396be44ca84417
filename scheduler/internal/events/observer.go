package events

import (
	"context"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/recovery"
)

const observeEvery = 250 * time.Millisecond

// Observer records what happens without a write: stores fall silent and return, and recoveries
// advance. It looks at the model from outside, so heartbeats and repairs never wait for it.
type Observer struct {
	Log      *Log
	Stores   func() []*cluster.Store
	Recovery func() recovery.Status

	health   map[uint64]string // by store: "disconnected" or "down", as noticed last
	recovery recovery.Status   // as noticed last
}

// Run observes, and stores the queued events, until ctx ends.
func (o *Observer) Run(ctx context.Context) {
	for {
		o.step(ctx)
		if env.AwaitTick(ctx, o.Log.o.Env, observeEvery) != nil {
			return
		}
	}
}

func (o *Observer) step(ctx context.Context) {
	o.observeRecovery()
	o.Log.flush(nil)
	if o.health != nil || o.loadHealth(ctx) == nil { // the next step tries again
		o.observeStores(o.Log.o.Env.Now())
	}
	o.Log.flush(nil)
}

// loadHealth finds the stores that earlier leaders have reported as silent, so that this one does not
// report that again, and does report their return.
func (o *Observer) loadHealth(ctx context.Context) error {
	h, err := o.Log.readHead(ctx)
	if err != nil {
		return err
	}
	health := make(map[uint64]string)
	err = o.Log.scan(ctx, o.Log.oldest(h), h.newest+1, true, func(e admin.Event) bool {
		switch e.Action {
		case "disconnected", "down":
			health[e.Store] = e.Action
		case "back", "flapping", "removed":
			delete(health, e.Store)
		}
		return true
	})
	if err == nil {
		o.health = health
	}
	return err
}

func (o *Observer) observeStores(now time.Time) {
	note := func(events ...admin.Event) {
		for _, e := range events {
			o.Log.Note(e)
		}
	}
	o.Log.flaps.expire(now, func(id uint64, n int) {
		note(storeEvent(id, "flapping", "restarted, disconnected or came back %d more times", n))
		delete(o.health, id) // so that it is reported if it is silent now
	})
	for _, s := range o.Stores() {
		id, was := s.Meta.Id, o.health[s.Meta.Id]
		switch health := s.Health(now); {
		case health == cluster.Down && was != "down":
			o.health[id] = "down"
			note(storeEvent(id, "down", "is down: no heartbeat for %v", cluster.DownAfter))
		case health == cluster.Disconnected && was == "":
			o.health[id] = "disconnected"
			note(o.Log.flaps.admit(now, storeEvent(id, "disconnected", "is disconnected: no heartbeat for %v", cluster.DisconnectedAfter))...)
		case health == cluster.Up && was != "" && s.Stats != nil: // a new leader takes every store for up at first
			delete(o.health, id)
			note(o.Log.flaps.admit(now, storeEvent(id, "back", "is back"))...)
		}
	}
}

func (o *Observer) observeRecovery() {
	was, is := o.recovery, o.Recovery()
	if o.recovery = is; is.Stage == was.Stage && is.Began.Equal(was.Began) {
		return
	}
	var text string
	switch is.Stage {
	case recovery.Planned:
		text = fmt.Sprintf("recovery %s is planned: %s", is.ID, effects(is.Plan))
	case recovery.Running:
		text = fmt.Sprintf("recovery %s is running", is.ID)
	case recovery.Finished:
		text = fmt.Sprintf("recovery %s has finished: %s", is.ID, effects(is.Plan))
	case recovery.Failed:
		text = fmt.Sprintf("the recovery without the stores %v has failed: %s", is.Lost, is.Why)
	case recovery.Idle, recovery.Collecting, recovery.Confirming, recovery.Preparing: // the request has an event
		return
	}
	o.Log.Note(admin.Event{Kind: "recovery", Text: text})
}

func effects(plan *recovery.Survey) string {
	return fmt.Sprintf("regions restored from their remaining replicas: %d, replaced by empty ones: %d, not recoverable: %d",
		len(plan.Regions)+len(plan.Rebuilt), len(plan.Gone), len(plan.Stuck))
}
