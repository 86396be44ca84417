package etcdapi

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

func (watchBackend) reserveResponse(context.Context, int) (func(), error) { return func() {}, nil }
func (watchBackend) largestResponse(context.Context) int                  { return 1 << 30 }

func TestAWatchEndsAsCompactedIfPreviousValuesAreGone(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		p := r.connect(t.Context())
		p.watch("a", 0)

		// The later event waits behind the revision that lacks a value.
		r.update(func() {
			r.add(nil, "a")
			r.add(nil, "a", "b")
			r.revisions[3][0].PrevKv = etcdstore.OmittedPrevKv
		})
		r.write(nil, "a")
		p.expect("0: a@2", "0: compacted 4")

		p.create(&pb.WatchCreateRequest{Key: []byte("a"), StartRevision: 3})
		<-p.responses
		p.expect("1: a@3 without prev_kv", "1: a@4 without prev_kv")
	})
}
