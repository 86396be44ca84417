package lab6

import (
	"context"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/latch"
	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab6"
)

type latches struct{ product *latch.Latches }

func (steps) NewLatches(newEvent func() suite.Event) suite.Latches {
	return latches{latch.New(world{newEvent: newEvent})}
}

func (l latches) Acquire(keys []string) func() {
	var raw [][]byte
	for _, key := range keys {
		raw = append(raw, []byte(key))
	}
	guard, _ := l.product.Acquire(context.Background(), raw...) // fails only when its context ends
	return guard.Release
}

// world gives the suite's events to package latch, which needs nothing else of an Env.
type world struct {
	env.Env
	newEvent func() suite.Event
}

func (w world) NewEvent() env.Event { return event{w.newEvent()} }

type event struct{ suite.Event }

func (e event) Wait(context.Context) error {
	e.Event.Wait()
	return nil
}
