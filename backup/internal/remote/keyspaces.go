package remote

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// CreateKeyspace creates a keyspace like a backup's, without its quota and grants.
func (c *Connection) CreateKeyspace(ctx context.Context, k *keyspace.Keyspace, raw bool) error {
	request := keyspaceadmin.CreateRequest{Name: k.Name, Prefix: k.Prefix, Raw: raw, Kind: string(k.Kind)}
	if k.Name != keyspace.DefaultName { // its creation may have begun with another's, and only an equal request joins that
		request.Config = k.Config
	}
	err := c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		keyspaces := keyspaceadmin.New(api)
		var err error
		if k.V2() && k.Kind == "" { // PD's route gives both kinds, also in releases without the kind "both"
			_, err = api.Do(ctx, http.MethodPost, "/pd/api/v2/keyspaces", map[string]any{"name": k.Name, "config": request.Config}, nil)
		} else {
			_, _, err = keyspaces.Create(ctx, request)
		}
		if err != nil { // an earlier attempt may have succeeded, and DEFAULT comes with any other keyspace
			if present, _, failure := keyspaces.Show(ctx, k.Name); failure == nil && present.State == keyspaceadmin.Enabled {
				return nil
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("create keyspace %q: %w", k.Name, err)
	}
	return nil
}

// Configure gives a keyspace the quota, the config and the state of the backup's.
func Configure(ctx context.Context, api *admin.Client, present, wanted *keyspace.Keyspace) (err error) {
	keyspaces := keyspaceadmin.New(api)
	if present.Quota != wanted.Quota {
		_, _, err = keyspaces.SetQuota(ctx, wanted.Name, keyspaceadmin.QuotaRequest{Bytes: &wanted.Quota.Bytes, Requests: &wanted.Quota.Requests})
	}
	if err == nil && len(wanted.Config) > 0 && !maps.Equal(present.Config, wanted.Config) {
		_, err = api.Do(ctx, http.MethodPatch, "/pd/api/v2/keyspaces/"+url.PathEscape(wanted.Name)+"/config", map[string]any{"config": wanted.Config}, nil)
	}
	switch {
	case err != nil || present.State == wanted.State:
	case wanted.State == keyspace.Disabled:
		_, _, err = keyspaces.Disable(ctx, wanted.Name)
	default:
		_, _, err = keyspaces.Enable(ctx, wanted.Name)
	}
	if err != nil {
		return fmt.Errorf("keyspace %q: %w", wanted.Name, err)
	}
	return nil
}
