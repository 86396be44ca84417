package exploration

import (
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/standby/promotion"
)

const followerID = 1

// follower is the process of flotilla standby follow, and what the scheduler has heard of it.
type follower struct {
	followerStopped bool
	heard, current  time.Duration
	seen            promotion.Layer
}

// follow sends at most one request that changes the standby's position.
func (s *site) follow() {
	state, newest := s.state(), s.other.newest()
	if state.Role != keyspace.Promoting {
		s.seen = promotion.Layer{}
	}

	switch {
	case s.followerStopped || newest == nil:
	case !state.Follows() && !state.Reload:
		if p := newest.catalog.Standby.Promotion; p.Number > max(state.Promotion.Number, state.Successor.Number) {
			_ = s.request(standby.Request{Action: standby.Yield, Successor: p})
		}
	case state.Role == keyspace.Promoting && !state.Next.IsSet():
		end := s.other.endAfter(state.Reached)
		s.seen = promotion.Layer{At: end.At, Final: end.final()}
	case state.Follower != followerID:
		if s.request(standby.Request{Action: standby.Acquire, Follower: followerID}) == nil {
			s.heard = s.now
		}
	default:
		s.heard = s.now
		_ = s.advance(standby.Request{Follower: followerID})
	}
}

// advance begins a step, or finishes the open one. sender identifies the follower.
func (s *site) advance(sender standby.Request) error {
	send := func(action standby.Action, to keyspace.Position) error {
		sender.Action, sender.Position, sender.Catalog = action, to, s.other.layers[to.Layer].catalog
		return s.request(sender)
	}

	state := s.state()
	switch to := state.Next; {
	case state.Reload:
		to = s.other.newest().Position
		to.Load = true
		return s.begin(send, to)
	case to.IsSet():
		if err := send(standby.Mirror, to); err != nil {
			return err
		}
		s.keys, s.torn, s.restarted = s.other.layers[to.Layer].keys, false, s.restarted && !to.Load
		return send(standby.Commit, to)
	}

	if end := s.other.endAfter(state.Reached); end.At > state.Reached.At {
		return s.begin(send, end.Position)
	}
	s.current = s.now
	return nil
}

func (s *site) begin(send func(standby.Action, keyspace.Position) error, to keyspace.Position) error {
	err := send(standby.Begin, to)
	if err == nil {
		s.torn = true
		s.check(to.Load || !s.restarted, "site %d applies a layer to rows that a promotion has changed", s.id)
	}
	return err
}
