package client

import (
	"context"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/phrase"
)

// AllocID allocates count consecutive ids and returns the first. The protocol yields one
// id a call, so AllocID starts over if another caller takes an id in between.
func (c *Client) AllocID(ctx context.Context, count uint32) (first uint64, err error) {
	if count == 0 {
		return 0, errors.New("scheduler: no ids requested")
	}
	var last uint64
	for have := uint32(0); have < count; {
		var resp *pdpb.AllocIDResponse
		if err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
			resp, err = pd.AllocID(ctx, &pdpb.AllocIDRequest{Header: c.header()})
			return err
		}); err != nil {
			return 0, err
		}
		if err := headerError(resp.Header); err != nil {
			return 0, err
		}
		if have == 0 || resp.Id != last+1 {
			first, have = resp.Id, 0
		}
		last, have = resp.Id, have+1
	}
	return first, nil
}

// IsBootstrapped reports whether the cluster has its first region.
func (c *Client) IsBootstrapped(ctx context.Context) (bool, error) {
	var resp *pdpb.IsBootstrappedResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.IsBootstrapped(ctx, &pdpb.IsBootstrappedRequest{Header: c.header()})
		return err
	})
	if err != nil {
		return false, err
	}
	return resp.Bootstrapped, headerError(resp.Header)
}

// Bootstrap gives the cluster its first region.
func (c *Client) Bootstrap(ctx context.Context, store *metapb.Store, region *metapb.Region) error {
	var resp *pdpb.BootstrapResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.Bootstrap(ctx, &pdpb.BootstrapRequest{Header: c.header(), Store: store, Region: region})
		return err
	})
	if err != nil {
		return err
	}
	return headerError(resp.Header)
}

// PutStore registers a store. A store calls it at every start.
func (c *Client) PutStore(ctx context.Context, store *metapb.Store) error {
	var resp *pdpb.PutStoreResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.PutStore(ctx, &pdpb.PutStoreRequest{Header: c.header(), Store: store})
		return err
	})
	if err != nil {
		return err
	}
	return headerError(resp.Header)
}

// GetStore returns a store's descriptor, or a *StoreNotFound error.
func (c *Client) GetStore(ctx context.Context, id uint64) (*metapb.Store, error) {
	var resp *pdpb.GetStoreResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.GetStore(ctx, &pdpb.GetStoreRequest{Header: c.header(), StoreId: id})
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp.Store, storeError(resp.Header, id)
}

// storeError is like headerError, for a response about a store. It matches the message,
// because PD has no error type for an unknown store.
func storeError(h *pdpb.ResponseHeader, id uint64) error {
	if strings.Contains(h.GetError().GetMessage(), phrase.UnknownStore(id)) {
		return &StoreNotFound{Store: id}
	}
	return headerError(h)
}

// GetAllStores lists the stores that are not removed.
func (c *Client) GetAllStores(ctx context.Context) ([]*metapb.Store, error) {
	var resp *pdpb.GetAllStoresResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.GetAllStores(ctx, &pdpb.GetAllStoresRequest{Header: c.header(), ExcludeTombstoneStores: true})
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp.Stores, headerError(resp.Header)
}

// GetClusterConfig returns the cluster's configuration, including the number of replicas.
func (c *Client) GetClusterConfig(ctx context.Context) (*metapb.Cluster, error) {
	var resp *pdpb.GetClusterConfigResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		sent := time.Now()
		resp, err = pd.GetClusterConfig(ctx, &pdpb.GetClusterConfigRequest{Header: c.header()})
		c.noteTime(resp, sent)
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp.Cluster, headerError(resp.Header)
}

// StoreHeartbeat reports a store's statistics.
func (c *Client) StoreHeartbeat(ctx context.Context, stats *pdpb.StoreStats, report *pdpb.StoreReport) (*pdpb.StoreHeartbeatResponse, error) {
	var resp *pdpb.StoreHeartbeatResponse
	began := time.Now()
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		stats := withLaterDate(stats, time.Since(began))
		resp, err = pd.StoreHeartbeat(ctx, &pdpb.StoreHeartbeatRequest{Header: c.header(), Stats: stats, StoreReport: report})
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, storeError(resp.Header, stats.GetStoreId())
}
