package remote

import (
	"context"
	"errors"
	"net/http"

	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// ChangeRole sends a request about the role or the position of the cluster.
func (c *Connection) ChangeRole(ctx context.Context, req standby.Request) (resp standby.Response, err error) {
	err = c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		_, err := api.Do(ctx, http.MethodPost, standby.Route, req, &resp)
		return err
	})

	if rejected, ok := errors.AsType[*admin.Error](err); ok {
		if rejection := standby.ParseRejection(rejected.Reason, rejected.Message); rejection != nil {
			return resp, rejection
		}
	}
	return resp, err
}

// Role describes the role of the cluster.
func (c *Connection) Role(ctx context.Context) (role *admin.Standby, err error) {
	err = c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
		role, _, err = api.Standby(ctx)
		return err
	})
	return role, err
}
