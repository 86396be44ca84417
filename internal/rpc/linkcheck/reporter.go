package linkcheck

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

const (
	// checkInterval is less than the five seconds after which etcd closes an idle connection.
	checkInterval = 4 * time.Second

	checkTimeout   = 1500 * time.Millisecond
	reportInterval = time.Second
	reportTimeout  = 2 * time.Second

	// Lifetime is how long the leader keeps a report. The next one arrives within that time.
	Lifetime = reportInterval + checkTimeout + reportTimeout

	// MaxTargets limits each list of a report.
	MaxTargets = 256

	// A gateway reports up to MaxTargets open ports of the cluster, and as many errors of this length.
	MaxClusterPorts = 2 * MaxTargets
	MaxErrorBytes   = 200
)

// Reporter reports the broken links of one process.
type Reporter struct {
	// Schedulers returns the ids of the members whose ports do not respond before ctx ends.
	Schedulers func(ctx context.Context) (clientPorts, peerPorts []uint64)

	// Stores, if set, returns the ids of the unreachable stores. It must not block.
	Stores func() []uint64

	// Send adds the sender to a report, and sends it to the leader. A lost report needs no retry,
	// because the next one replaces it, and the last one expires.
	Send func(context.Context, *schedulerpb.ReportLinksRequest)

	// Always sends a report after every check, even if all links work.
	Always bool

	// Changed, if set together with Stores, reports that Send has news. It must not block.
	Changed func() bool

	// AtOnce omits the pause before the first check.
	AtOnce bool

	Env env.Env
}

// Run checks and reports until ctx ends.
func (r Reporter) Run(ctx context.Context) {
	broken := false
	for due := r.AtOnce; due || r.wait(ctx, broken) == nil; due = false {
		report := r.check(ctx)
		wasBroken := broken
		broken = !Empty(report)

		if (broken || wasBroken || r.Always) && ctx.Err() == nil {
			limited, cancel := env.WithTimeout(ctx, r.Env, reportTimeout)
			r.Send(limited, report)
			cancel()
		}
	}
}

// wait returns when the next check is due, a store has become unreachable, or there is news.
func (r Reporter) wait(ctx context.Context, broken bool) error {
	if broken {
		return r.Env.Sleep(ctx, reportInterval)
	}
	if r.Stores == nil {
		return env.AwaitTick(ctx, r.Env, checkInterval)
	}

	for range checkInterval / reportInterval {
		if err := env.AwaitTick(ctx, r.Env, reportInterval); err != nil || len(r.Stores()) > 0 {
			return err
		}
		if r.Changed != nil && r.Changed() {
			return nil
		}
	}
	return nil
}

func (r Reporter) check(ctx context.Context) *schedulerpb.ReportLinksRequest {
	ctx, cancel := env.WithTimeout(ctx, r.Env, checkTimeout)
	defer cancel()

	report := new(schedulerpb.ReportLinksRequest)
	report.ClientPorts, report.PeerPorts = r.Schedulers(ctx)
	if r.Stores != nil {
		stores := r.Stores()
		report.Stores = stores[:min(len(stores), MaxTargets)]
	}
	return report
}

// Empty reports whether a report names no broken link.
func Empty(r *schedulerpb.ReportLinksRequest) bool {
	return len(r.Stores)+len(r.ClientPorts)+len(r.PeerPorts) == 0
}
