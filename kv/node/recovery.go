package node

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
)

// recoveryPause separates two rounds of a recovery, so that a step such as an election can take
// effect. recoveryTimeout bounds one report.
const (
	recoveryPause   = 300 * time.Millisecond
	recoveryTimeout = 10 * time.Second
)

// recover follows the scheduler's plan, if any, after majorities were lost. It executes and
// reports step after step, without waiting for the regular heartbeat.
func (r *reporter) recover(stats *pdpb.StoreStats, plan *pdpb.RecoveryPlan) {
	r.since.SetRecovering(plan != nil)
	if plan == nil || !r.recovering.CompareAndSwap(false, true) {
		return
	}
	r.follow(func() {
		defer r.recovering.Store(false)
		for plan != nil {
			store := r.store.Load()
			if store == nil || r.stopping.Load() {
				return
			}
			store.Recover(plan)
			if env.Real().Sleep(r.ctx, recoveryPause) != nil {
				return
			}
			ctx, cancel := context.WithTimeout(r.ctx, recoveryTimeout)
			resp, err := r.scheduler.StoreHeartbeat(ctx, stats, store.StoreReport(plan.Step))
			cancel()
			if err != nil {
				r.logger.Warn("recovery report failed; the next heartbeat retries", "err", err)
				return
			}
			plan = resp.RecoveryPlan
			r.since.SetRecovering(plan != nil)
		}
	})
}
