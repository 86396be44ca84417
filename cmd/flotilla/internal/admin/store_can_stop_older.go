package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// checkStoreWithOlderScheduler surveys the stores through a scheduler that lacks the check. Such a
// scheduler shows neither its judgment of each replica nor the voters that an operator will leave,
// so the whole cluster must be healthy, and no replica of the store's regions may be moving.
func checkStoreWithOlderScheduler(ctx context.Context, s *scheduler.Client, api *admin.Client, id uint64) (canstop.Verdict, error) {
	check := &canstop.StoreCheck{Store: id}
	obstacle, err := surveyRegions(ctx, s, api, check)
	if obstacle == "" && err == nil {
		check.First = check.Second
		if err = env.Real().Sleep(ctx, canstop.OlderReleasePause); err == nil {
			obstacle, err = surveyRegions(ctx, s, api, check)
		}
	}

	switch {
	case err != nil:
		return canstop.Verdict{}, err
	case obstacle != "":
		return canstop.Verdict{Reason: obstacle, Advice: "flotilla status, or upgrade the schedulers first, which makes the check less strict"}, nil
	}
	return check.Verdict(), nil
}

// surveyRegions replaces the regions and the second survey of a check.
func surveyRegions(ctx context.Context, s *scheduler.Client, api *admin.Client, check *canstop.StoreCheck) (obstacle string, err error) {
	var report health.Report
	if _, err := api.Health(ctx, &report); err != nil || !report.Healthy {
		return "the cluster is " + report.Summary, err
	}
	operators, _, err := api.Operators(ctx)
	if err != nil {
		return "", err
	}

	check.Replicas, check.Regions, check.Second = report.Replicas, nil, make(canstop.Survey)
	for _, store := range report.Stores {
		check.Second[store.ID] = canstop.OlderStore()
	}

	for from, more := []byte(nil), true; more; {
		page, err := s.ScanRegions(ctx, from, nil, shownRegions)
		if err != nil {
			return "", err
		}
		for _, r := range page {
			from = r.Meta.EndKey
			if region := (canstop.Region{Meta: r.Meta}); slices.Contains(region.Stores(), check.Store) {
				check.Regions = append(check.Regions, region)
			}
		}
		more = len(page) == shownRegions && len(from) > 0
	}

	for _, r := range check.Regions {
		id := r.Meta.Id
		if slices.ContainsFunc(operators, func(o admin.Operator) bool { return o.RegionID == id && o.Name != "transfer-leader" }) {
			return fmt.Sprintf("an operator is changing region %d", id), nil
		}
		if obstacle, err := surveyRegion(ctx, api, id, check.Second); obstacle != "" || err != nil {
			return obstacle, err
		}
	}
	return "", nil
}

// surveyRegion adds the replicas of a region to a survey.
func surveyRegion(ctx context.Context, api *admin.Client, id uint64, survey canstop.Survey) (obstacle string, err error) {
	state, _, err := api.RegionRaft(ctx, id)
	if rejected := new(admin.Error); errors.As(err, &rejected) && rejected.StatusCode == http.StatusNotFound {
		return fmt.Sprintf("region %d was merged during the check", id), nil
	}
	if err != nil {
		return "", err
	}

	for _, r := range state.Replicas {
		if r.Error != "" {
			return fmt.Sprintf("the state of region %d on store %d is unknown: %s", id, r.Store, r.Error), nil
		}
		if store, known := survey[r.Store]; known {
			store.Replicas[id] = &inspectpb.ReplicaResponse{PeerId: r.Peer, Role: r.Role, Commit: r.Commit, Applied: r.Applied}
		}
	}
	return "", nil
}
