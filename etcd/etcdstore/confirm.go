package etcdstore

import (
	"context"
	"errors"
)

// errUnconfirmed means that only a round can show whether a state is the latest.
var errUnconfirmed = errors.New("the sequencer has not confirmed the state")

// confirmation is a read's wait for a state that has every entry which anybody has seen before.
type confirmation struct {
	store   *Store
	state   *state   // if no waiting is needed
	barrier *barrier // otherwise
}

// confirm begins a confirmation in the cheapest way: by the sequencer's lease in this process, by a
// question to the sequencer, or else by a round.
func (s *Store) confirm() confirmation {
	c := confirmation{store: s}
	switch r := s.route.Load(); {
	case s.mustLoad(s.current.Load()):
	case r.local != nil:
		c.state = r.local.confirm()
	case r.remote != nil:
		c.barrier = r.remote.ask()
	default:
		c.state = s.leasedState()
	}

	if c.state == nil && c.barrier == nil {
		c.barrier = s.joinRound()
	}
	return c
}

func (c confirmation) wait(ctx context.Context) (*state, error) {
	if c.state != nil {
		return c.state, nil
	}

	st, err := c.barrier.wait(ctx)
	if err == errUnconfirmed {
		return c.store.joinRound().wait(ctx)
	}
	return st, err
}

// stateEndingWith returns the current state if it ends with the sequencer's last entry, and otherwise
// nil. A state with further entries does not count, because those may have been lost.
func (s *Store) stateEndingWith(index int64, start uint64) *state {
	if st := s.current.Load(); st != nil && st.index == index && uint64(st.lastEntry.start) == start {
		return st
	}
	return nil
}
