package main

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/bench/internal/kubeload"
)

const (
	eventMedian = "from a write to its event, median, ms"
	eventP99    = "from a write to its event, p99, ms"
	getMedian   = "a get, median, ms"
)

// smallCluster is the number of nodes whose load is far from the limit of either side.
const smallCluster = 1000

// likeKubernetes replays a small cluster with few stored pods. P50 and P99 are those of the writes.
func likeKubernetes(ctx context.Context, t target) (r result, err error) {
	k, err := kubeload.New(kubeload.Options{
		Nodes: smallCluster, Pods: smallCluster,
		Dial: func(server int) (*clientv3.Client, error) { return t.api.dial(t.api.endpoints[server]) },
	})
	if err != nil {
		return r, err
	}
	defer k.Close()
	if err := k.Fill(ctx); err != nil {
		return r, err
	}
	if err := k.Start(ctx); err != nil {
		return r, err
	}

	var replayed kubeload.Result
	r, err = t.measure(ctx, func() (requests int64, err error) {
		_ = env.Real().Sleep(k.Context(), max(2*t.duration, time.Second)) // Stop returns the reason
		replayed, err = k.Stop()
		return int64(replayed.Writes.Count + replayed.Gets.Count), err
	})
	r.P50, r.P99 = replayed.Writes.Median, replayed.Writes.P99
	r.special = map[string]float64{
		eventMedian: inMillis(replayed.Events.Median), eventP99: inMillis(replayed.Events.P99), getMedian: inMillis(replayed.Gets.Median),
	}
	return r, errors.Join(err, k.RevokeEvents(ctx))
}
