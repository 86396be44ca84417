package core

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

type rig struct {
	*testcluster.Cluster
	t       *testing.T
	service *Service
}

func start(t *testing.T, o Options) *rig {
	t.Parallel()
	r := &rig{Cluster: testcluster.Start(t, testcluster.Stores(1)), t: t}
	var err error
	o.Scheduler, err = scheduler.New(t.Context(), []string{r.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(o.Scheduler.Close)
	r.service = New(o)
	t.Cleanup(r.service.Close)
	return r
}

// onBothKinds runs a test on a raw and a transactional cluster, each with several regions.
func onBothKinds(t *testing.T, o Options, test func(t *testing.T, r *rig, txn bool)) {
	t.Parallel()
	for name, split := range map[string]func(*rig, ...[]byte){"raw": (*rig).SplitRaw, "txn": (*rig).SplitTxn} {
		t.Run(name, func(t *testing.T) {
			r := start(t, o)
			split(r, []byte("a"), []byte("a\xff"), []byte("\xff"))
			test(t, r, name == "txn")
		})
	}
}

func do[Q, R any](r *rig, method func(*Call, context.Context, *Q) (*R, error), req *Q) (*R, error) {
	c, err := r.service.Begin(r.t.Context(), caller.Identity{}, 0)
	if err != nil {
		return nil, err
	}
	defer c.End()
	return method(c, r.t.Context(), req)
}

func must[Q, R any](r *rig, method func(*Call, context.Context, *Q) (*R, error), req *Q) *R {
	r.t.Helper()
	resp, err := do(r, method, req)
	require.NoError(r.t, err)
	return resp
}

func codeOf[R any](_ R, err error) string {
	if err == nil {
		return "ok"
	}
	return Describe(err).Code
}

// watch returns the events of a watch. An error is the last item.
func (r *rig) watch(req *gatewaypb.WatchRequest) iter.Seq2[*gatewaypb.WatchResponse, error] {
	return func(yield func(*gatewaypb.WatchResponse, error) bool) {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
		defer cancel()
		c, err := r.service.Begin(ctx, caller.Identity{}, 0)
		require.NoError(r.t, err)
		defer c.End()
		enough := errors.New("enough")
		err = c.Watch(ctx, req, func(e *gatewaypb.WatchResponse) error {
			if !yield(e, nil) {
				return enough
			}
			return nil
		})
		if !errors.Is(err, enough) {
			yield(nil, err)
		}
	}
}

func putOp(key string, value []byte) *gatewaypb.Operation {
	return &gatewaypb.Operation{Op: gatewaypb.Operation_PUT, Key: []byte(key), Value: value}
}

func getOp(key string) *gatewaypb.Operation {
	return &gatewaypb.Operation{Op: gatewaypb.Operation_GET, Key: []byte(key)}
}
