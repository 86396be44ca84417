package kubernetes

import (
	"context"
	"fmt"
)

// deleteEarlierJobs makes sure that the Jobs of the revision that Helm is about to apply will run.
//
// A rollback gives a Job the name that it had in that revision. An upgrade that has failed leaves
// the Job of that name in place, and Helm would take its earlier success for that of the rollback.
// Running Jobs are deleted too, because they might end just before Helm changes the templates.
//
// The Job of a restore stays, because Argo CD would run it again at each sync.
func deleteEarlierJobs(ctx context.Context, api *apiServer) error {
	err := api.deleteJobs(ctx, rolloutRole, applicationsRole)

	// The chart of 0.5.0 may run this image, and does not grant the permission.
	if err != nil && !isForbidden(err) {
		return fmt.Errorf("delete the Jobs of earlier revisions: %w", err)
	}
	return nil
}
