package env

import (
	"container/list"
	"context"
	"sync"
)

// Slots limits how many tasks do something at once. It is a semaphore that waits by
// [Event], so it works in every Env. Tasks get their slots in the order of arrival.
type Slots struct {
	env Env

	mu      sync.Mutex
	free    int
	waiting list.List // of Event; empty while a slot is free
}

// NewSlots returns n free slots for tasks of e.
func NewSlots(e Env, n int) *Slots { return &Slots{env: e, free: n} }

// Acquire takes a slot, or returns the context's error if that ends first.
func (s *Slots) Acquire(ctx context.Context) error {
	s.mu.Lock()
	if s.free > 0 {
		s.free--
		s.mu.Unlock()
		return nil
	}
	turn := NewEvent(s.env)
	place := s.waiting.PushBack(turn)
	s.mu.Unlock()
	err := turn.Wait(ctx)
	if err == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if place.Value == nil { // Release has passed a slot on in the meantime
		return nil
	}
	s.waiting.Remove(place)
	return err
}

// Release returns a slot.
func (s *Slots) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.waiting.Front()
	if next == nil {
		s.free++
		return
	}
	s.waiting.Remove(next).(Event).Wake()
	next.Value = nil
}

// Mutex is a lock that a task may hold while it waits, in every Env.
type Mutex struct{ slot *Slots }

// NewMutex returns an unlocked Mutex for tasks of e.
func NewMutex(e Env) Mutex { return Mutex{NewSlots(e, 1)} }

// Lock waits until m is unlocked, and locks it.
func (m Mutex) Lock() { _ = m.slot.Acquire(context.Background()) } // that context never ends

// Unlock unlocks m.
func (m Mutex) Unlock() { m.slot.Release() }
