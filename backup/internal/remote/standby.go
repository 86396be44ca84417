package remote

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// ChangeRole sends a request about the role or the position of the cluster.
func (c *Connection) ChangeRole(ctx context.Context, req standby.Request) (resp standby.Response, err error) {
	err = c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		_, err := api.Do(ctx, http.MethodPost, standby.Route, req, &resp)
		return err
	})
	return resp, explainOldScheduler(err)
}

// Role describes the role of the cluster.
func (c *Connection) Role(ctx context.Context) (role *admin.Standby, err error) {
	err = c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
		role, _, err = api.Standby(ctx)
		return err
	})
	return role, explainOldScheduler(err)
}

func explainOldScheduler(err error) error {
	if errors.As(err, new(*admin.NoRoute)) {
		return problem.NotMet("an upgrade of every store and scheduler", "the cluster's release can be neither demoted nor a standby")
	}
	if err != nil && strings.Contains(err.Error(), "json: unknown field") {
		return problem.NotMet("an upgrade of every store and scheduler", "the leading scheduler's release does not know this request: %v", err)
	}
	return err
}
