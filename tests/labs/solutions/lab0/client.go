package lab0

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab0"
)

// Client implements suite.Client. It keeps no routes: every call begins at the scheduler.
//
//lab:given
type Client struct{ cluster suite.Cluster }

// New returns a client of a cluster.
//
//lab:given
func New(cluster suite.Cluster) suite.Client { return &Client{cluster: cluster} }

// Locate returns the route to a key as the scheduler knows it, or an error if the scheduler knows
// no region or no leader. Every request to the scheduler carries c.cluster.Header.
//
//lab:gap 0.1
func (c *Client) Locate(ctx context.Context, key []byte) (suite.Route, error) {
	resp, err := c.cluster.Scheduler.GetRegion(ctx, &pdpb.GetRegionRequest{Header: c.cluster.Header, RegionKey: key})
	if err != nil {
		return suite.Route{}, err
	}
	if resp.Region == nil || resp.Leader.GetId() == 0 {
		return suite.Route{}, errors.New("the scheduler knows no leader for the key")
	}
	return c.routeTo(ctx, resp.Region, resp.Leader)
}

// routeTo returns the route to a peer of a region.
func (c *Client) routeTo(ctx context.Context, region *metapb.Region, leader *metapb.Peer) (suite.Route, error) {
	resp, err := c.cluster.Scheduler.GetStore(ctx, &pdpb.GetStoreRequest{Header: c.cluster.Header, StoreId: leader.StoreId})
	if err != nil {
		return suite.Route{}, err
	}
	if resp.Store == nil {
		return suite.Route{}, fmt.Errorf("the scheduler does not know store %d", leader.StoreId)
	}
	return suite.Route{Region: region, Leader: leader, Address: resp.Store.Address}, nil
}

// attempt sends one request to a store. It returns the response's RegionError, which may be nil,
// or an error that ends the call.
//
//lab:given
type attempt func(store tikvpb.TikvClient, route suite.Route) (*errorpb.Error, error)

// send calls try with routes to a key, until a store answers without a RegionError.
//
//lab:given
func (c *Client) send(ctx context.Context, key []byte, try attempt) error {
	route, err := c.Locate(ctx, key)
	if err != nil {
		return err
	}
	for {
		store, err := c.cluster.Store(route.Address)
		if err != nil {
			return err
		}
		rejection, err := try(store, route)
		if err != nil || rejection == nil {
			return err
		}
		if route, err = c.reroute(ctx, key, route, rejection); err != nil {
			return err
		}
	}
}

// Put sets the value of a key. Like every request to a store, its RawPut has a Context that names
// the RegionId, the RegionEpoch and the Peer of the route. A response's Error reaches the caller. A
// RegionError does not: it leads to another attempt (see send).
//
//lab:gap 0.2
func (c *Client) Put(ctx context.Context, key, value []byte) error {
	return c.send(ctx, key, func(store tikvpb.TikvClient, route suite.Route) (*errorpb.Error, error) {
		resp, err := store.RawPut(ctx, &kvrpcpb.RawPutRequest{Context: contextOf(route), Key: key, Value: value})
		if err != nil {
			return nil, err
		}
		return resp.RegionError, errorOf(resp.Error)
	})
}

// Get returns the value of a key, and reports whether the key exists. The rules of Put hold for its
// RawGet too. An empty value is a value: only NotFound says that a key is missing.
//
//lab:gap 0.2
func (c *Client) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	err = c.send(ctx, key, func(store tikvpb.TikvClient, route suite.Route) (*errorpb.Error, error) {
		resp, err := store.RawGet(ctx, &kvrpcpb.RawGetRequest{Context: contextOf(route), Key: key})
		if err != nil {
			return nil, err
		}
		value, found = resp.Value, !resp.NotFound
		return resp.RegionError, errorOf(resp.Error)
	})
	return value, found, err
}

func contextOf(route suite.Route) *kvrpcpb.Context {
	return &kvrpcpb.Context{RegionId: route.Region.Id, RegionEpoch: route.Region.RegionEpoch, Peer: route.Leader}
}

func errorOf(text string) error {
	if text == "" {
		return nil
	}
	return errors.New(text)
}

// reroute returns the route for the next attempt, after a store has rejected the old one.
//
// A leader that a NotLeader names takes precedence over the scheduler's, which may be stale. After
// any other rejection, such as EpochNotMatch or a NotLeader during an election, only the scheduler
// can know a better route, and it may need some 10 milliseconds to learn it. No wait outlasts ctx.
//
//lab:gap 0.3
func (c *Client) reroute(ctx context.Context, key []byte, old suite.Route, rejection *errorpb.Error) (suite.Route, error) {
	if leader := rejection.GetNotLeader().GetLeader(); leader != nil {
		return c.routeTo(ctx, old.Region, leader)
	}
	select {
	case <-time.After(10 * time.Millisecond):
		return c.Locate(ctx, key)
	case <-ctx.Done():
		return suite.Route{}, ctx.Err()
	}
}

// Scan returns the first limit pairs in [start, end), from as many regions as it takes; an empty
// end means no upper bound.
//
// A store's RawScan needs a StartKey in the route's region, and stops at the request's EndKey, at
// its Limit, or at the end of the region. The last region has an empty EndKey. A region may hold no
// keys, and may split during the scan.
//
//lab:gap 0.4
func (c *Client) Scan(ctx context.Context, start, end []byte, limit int) ([]suite.Pair, error) {
	var pairs []suite.Pair
	for len(pairs) < limit && (len(end) == 0 || bytes.Compare(start, end) < 0) {
		var page []*kvrpcpb.KvPair
		var next []byte
		err := c.send(ctx, start, func(store tikvpb.TikvClient, route suite.Route) (*errorpb.Error, error) {
			resp, err := store.RawScan(ctx, &kvrpcpb.RawScanRequest{
				Context: contextOf(route), StartKey: start, EndKey: end, Limit: uint32(limit - len(pairs)),
			})
			page, next = resp.GetKvs(), route.Region.EndKey
			return resp.GetRegionError(), err
		})
		if err != nil {
			return nil, err
		}
		for _, kv := range page {
			pairs = append(pairs, suite.Pair{Key: kv.Key, Value: kv.Value})
		}
		if len(next) == 0 {
			break
		}
		start = next
	}
	return pairs, nil
}
