package client

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

var errNoCatalog = errors.New("the scheduler keeps no catalog: a store needs a Flotilla scheduler of 0.6.0 or later")

// Catalog returns the keyspaces and rights. While rights are on, an unprivileged caller sees only
// its own grants, unless it may back up. PD has no catalog, so with PD it is empty.
func (c *Client) Catalog(ctx context.Context) (*keyspace.Catalog, error) {
	return c.catalog(ctx, nil)
}

// Role returns a catalog that has only the cluster's role, for callers that ask often. Its cost does
// not grow with the keyspaces and users, unless the scheduler is of release 0.6.0.
func (c *Client) Role(ctx context.Context) (*keyspace.Catalog, error) {
	var args extpb.GetClusterConfigRequestFields
	args.AddRoleOnly(true)
	return c.catalog(ctx, args)
}

func (c *Client) catalog(ctx context.Context, args extpb.GetClusterConfigRequestFields) (*keyspace.Catalog, error) {
	args.AddLevel(feature.Newest)
	fields, err := c.agree(ctx, schedulerpb.SchedulerClient.GetCatalog, args)
	switch {
	case err != nil:
		return nil, err
	case len(fields) == 0:
		return new(keyspace.Catalog), nil
	}

	catalog, err := keyspace.Decode(fields.Catalog())
	if _, known := c.clock.Running(); known && err == nil {
		catalog.Clock = &c.clock
	}
	return catalog, err
}

// SyncCatalog confirms a store's catalog, and waits about two seconds for another. It returns the
// zero update if there is none.
func (c *Client) SyncCatalog(ctx context.Context, r keyspace.Report) (keyspace.Update, error) {
	fields, err := c.agree(ctx, schedulerpb.SchedulerClient.SyncCatalog, keyspace.EncodeReport(r))
	if err == nil && len(fields) == 0 {
		err = errNoCatalog // the caller would otherwise ask again at once
	}
	return keyspace.DecodeUpdate(&fields), err
}

// EnsureDefaultKeyspace returns when the keyspace DEFAULT exists, for a store that has received a
// write to it. It makes an undecided cluster transactional and creates the keyspace, or joins a
// creation in progress. Otherwise it returns a *keyspace.Refusal. The creation outlasts ctx.
func (c *Client) EnsureDefaultKeyspace(ctx context.Context) error {
	_, err := c.agree(ctx, schedulerpb.SchedulerClient.EnsureDefaultKeyspace, nil)
	if refused := new(Refused); errors.As(err, &refused) {
		if r := keyspace.ParseRefusal(refused.Why); r != nil {
			return r
		}
	}
	return err
}
