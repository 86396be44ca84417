package admin

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// fetchHealth fetches the health report and the findings from the leading scheduler, and retries if
// the leader changes.
func (f *clusterFlags) fetchHealth(ctx context.Context, s *scheduler.Client) (*health.Report, *admin.Findings, error) {
	for {
		report := new(health.Report)
		var findings *admin.Findings
		err := f.AtLeader(ctx, s, func(api *admin.Client) (err error) {
			if _, err := api.Health(ctx, report); err != nil {
				return err
			}
			findings, _, err = api.Findings(ctx)
			return err
		})
		var refused *admin.Error
		switch {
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
