package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// reportsTimeout is how long the details can delay the health.
const reportsTimeout = 3 * time.Second

// addReports adds the details that have routes of their own. Their failure is no error, because a
// cluster in trouble needs its status most.
func (f *statusFlags) addReports(ctx context.Context, s *scheduler.Client, status *clusterStatus) {
	ctx, cancel := context.WithTimeout(ctx, reportsTimeout)
	defer cancel()
	fetch := func(what string, get func(*admin.Client) error) {
		if err := f.AtLeader(ctx, s, get); err != nil {
			status.Unknown = append(status.Unknown, fmt.Sprintf("%s are unknown: %v", what, err))
		}
	}

	fetch("the role and the lag of the cluster", func(api *admin.Client) error {
		shown, _, err := api.Standby(ctx)
		switch {
		case err != nil:
		case shown.Role == admin.RoleServing:
			status.Site = siteOf(shown)
		default:
			status.Standby = shown
		}
		return err
	})
	fetch("the checks of the backups", func(api *admin.Client) error {
		backups, _, err := api.Backups(ctx)
		if err == nil {
			status.Checks = backups.Checks
		}
		return err
	})
	fetch("the applications", func(api *admin.Client) error {
		apps, _, err := api.Apps(ctx)
		if err == nil {
			status.Apps = apps.Apps
		}
		return err
	})
}
