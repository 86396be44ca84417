package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// fetchHealth fetches the health report and the findings from the leading scheduler, and retries if
// the leader changes. The findings are nil if the scheduler is too old to have any.
func (f *clusterFlags) fetchHealth(ctx context.Context, s *scheduler.Client) (*health.Report, *admin.Findings, error) {
	for {
		report := new(health.Report)
		var findings *admin.Findings
		err := f.AtLeader(ctx, s, func(api *admin.Client) (err error) {
			if _, err := api.Health(ctx, report); err != nil {
				return err
			}
			if findings, _, err = api.Findings(ctx); errors.As(err, new(*admin.NoRoute)) {
				return nil
			}
			return err
		})
		var refused *admin.Error
		switch {
		case errors.As(err, new(*admin.NoRoute)):
			bootstrapped, err := s.IsBootstrapped(ctx)
			if err != nil {
				return nil, nil, err
			}
			report, err = computeHealth(ctx, s, bootstrapped, time.Now())
			return report, nil, err
		case errors.As(err, &refused) && refused.StatusCode == http.StatusServiceUnavailable && env.Real().Sleep(ctx, 2*time.Millisecond) == nil:
			continue
		case err != nil:
			return nil, nil, err
		}
		return report, findings, nil
	}
}

// warnOfLocations prints the scheduler's warnings after a change of location labels. The change has
// succeeded, so a failure to fetch them is no error.
func warnOfLocations(ctx context.Context, con *command.Console, api *admin.Client) {
	var report health.Report
	if _, err := api.Health(ctx, &report); err == nil {
		for _, text := range report.Warnings {
			con.Notef("warning: %s", text)
		}
	}
}

// computeHealth computes the health report for a scheduler that is too old to serve one. Such a
// scheduler reports neither full disks nor whether it has just started.
func computeHealth(ctx context.Context, s *scheduler.Client, bootstrapped bool, now time.Time) (*health.Report, error) {
	config, err := s.GetClusterConfig(ctx)
	if err != nil {
		return nil, err
	}
	listed, err := s.GetAllStores(ctx)
	if err != nil {
		return nil, err
	}
	state := health.State{Now: now, Bootstrapped: bootstrapped, Replicas: int(config.GetMaxPeerCount())}
	for _, m := range listed {
		state.Stores = append(state.Stores, &cluster.Store{Meta: m, Seen: time.Unix(0, m.LastHeartbeat)})
	}
	slices.SortFunc(state.Stores, func(a, b *cluster.Store) int { return cmp.Compare(a.Meta.Id, b.Meta.Id) })
	var regions []*cluster.Region
	for from, more := []byte(nil), bootstrapped; more; {
		page, err := s.ScanRegions(ctx, from, nil, shownRegions)
		if err != nil {
			return nil, err
		}
		for _, r := range page {
			known := &cluster.Region{Meta: r.Meta, Leader: r.Leader, PendingPeers: r.PendingPeers}
			if r.Leader != nil {
				known.Seen = now // the scheduler does not report the time
			}
			for _, p := range r.DownPeers {
				known.DownPeers = append(known.DownPeers, &pdpb.PeerStats{Peer: p})
			}
			regions, from = append(regions, known), r.Meta.EndKey
		}
		more = len(page) == shownRegions && len(from) > 0
	}
	state.Regions = slices.Values(regions)
	return health.Judge(state), nil
}
