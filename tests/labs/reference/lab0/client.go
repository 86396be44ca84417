package lab0

import (
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab0"
)

// product has Put and Get from the product's client.
type product struct {
	*client.Client
	scheduler *scheduler.Client
	cluster   suite.Cluster
}

// New returns a client of a cluster.
func New(cluster suite.Cluster) suite.Client {
	s, err := scheduler.Open([]string{cluster.Endpoint}, scheduler.Options{ClusterID: cluster.Header.ClusterId, DialOptions: cluster.DialOptions})
	if err != nil {
		panic(err) // the suite's endpoint is well formed
	}
	p := &product{scheduler: s, cluster: cluster}
	p.Client = client.New(client.Scheduler(s), client.Options{RawOnly: true, Transport: p})
	return p
}

// Locate implements suite.Client.
func (p *product) Locate(ctx context.Context, key []byte) (suite.Route, error) {
	region, leader, err := client.Scheduler(p.scheduler).Region(ctx, key)
	if err != nil {
		return suite.Route{}, err
	}
	if leader == nil {
		return suite.Route{}, errors.New("the scheduler knows no leader for the key")
	}
	store, err := p.scheduler.GetStore(ctx, leader.StoreId)
	return suite.Route{Region: region, Leader: leader, Address: store.GetAddress()}, err
}

// Scan implements suite.Client.
func (p *product) Scan(ctx context.Context, start, end []byte, limit int) (pairs []suite.Pair, err error) {
	found, err := p.Client.Scan(ctx, client.Scan{From: start, To: end, Limit: limit})
	for _, pair := range found {
		pairs = append(pairs, suite.Pair(pair))
	}
	return pairs, err
}

// Call implements driver.Transport with unary calls, which the suite can watch.
func (p *product) Call(ctx context.Context, id uint64, req *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error) {
	meta, err := p.scheduler.GetStore(ctx, id)
	if err != nil {
		return nil, err
	}
	store, err := p.cluster.Store(meta.Address)
	if err != nil {
		return nil, err
	}
	var resp tikvpb.BatchCommandsResponse_Response
	switch {
	case req.GetRawPut() != nil:
		put := new(tikvpb.BatchCommandsResponse_Response_RawPut)
		put.RawPut, err = store.RawPut(ctx, req.GetRawPut())
		resp.Cmd = put
	case req.GetRawGet() != nil:
		get := new(tikvpb.BatchCommandsResponse_Response_RawGet)
		get.RawGet, err = store.RawGet(ctx, req.GetRawGet())
		resp.Cmd = get
	default:
		scan := new(tikvpb.BatchCommandsResponse_Response_RawScan)
		scan.RawScan, err = store.RawScan(ctx, req.GetRawScan())
		resp.Cmd = scan
	}
	return &resp, err
}

// Close implements io.Closer.
func (p *product) Close() error {
	p.Client.Close()
	p.scheduler.Close()
	return nil
}
