package server

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/internal/outages"
	"github.com/flotillakv/flotilla/scheduler/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/scheduler/tso"
)

// releaseTimeout limits the last write of a term, for which the next leader waits.
const releaseTimeout = 500 * time.Millisecond

// openTimestamps finds the cluster's time, and begins the term's timestamps at it.
func (s *Server) openTimestamps(ctx context.Context, t *term) error {
	stored, err := storage.OpenBound(ctx, t.kv, storage.TimestampPath)
	if err != nil {
		return err
	}
	bound := time.UnixMilli(int64(stored.Value()))
	t.clocks = s.openClocks(ctx, t, bound)

	if delay := tso.Delay(bound, t.clocks.outageEnd(), s.window()); delay > 0 {
		s.log.Debug("waiting until the clock has passed the timestamps that the last leader reserved", "delay", delay)
		if err := s.env.Sleep(ctx, delay); err != nil {
			return err
		}
	}

	if err := outages.Record(ctx, t.kv, t.clocks.outageEnd(), s.window()); err != nil {
		return err
	}
	withoutLeader := t.clocks.outageEnd().Sub(bound)
	if t.startCheck, err = standby.OpenStartCheck(ctx, t.kv, s.env, withoutLeader, s.config.leaseTime()); err != nil {
		return err
	}
	t.oracle, err = tso.New(ctx, tso.Options{KV: t.kv, Valid: t.valid, Window: s.window(), Env: t.clocks.env(), Logger: s.log})
	return err
}

// releaseTimestamps spares the next leader its wait. The term has ended, but the leader key remains
// until lead returns.
func (s *Server) releaseTimestamps(ctx context.Context, t *term, l *election.Leadership) {
	ctx, cancel := env.WithTimeout(context.WithoutCancel(ctx), s.env, releaseTimeout)
	defer cancel()
	if err := t.oracle.Release(ctx, storage.Guarded(s.member.KV(), l.Guard())); err != nil {
		s.log.Debug("reserved timestamps were not released, so the next leader waits for them", "err", err)
	}
}
