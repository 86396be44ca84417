package etcdapi

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

const (
	catalogInterval = time.Second
	detailsInterval = 5 * time.Second

	// catalogPatience is how long permissions stay valid without a scheduler. It outlasts an election.
	catalogPatience = 10 * time.Second
)

// follower tells the endpoints what the scheduler knows.
type follower struct {
	*Server
	catalog, sizes, gateways *poller

	lifeTime     atomic.Int64
	failingSince time.Time // of the requests for the catalog
}

func newFollower(s *Server) *follower {
	return &follower{Server: s, catalog: newPoller(), sizes: newPoller(), gateways: newPoller()}
}

func (f *follower) start() {
	f.tasks.Go(func() { f.catalog.run(f.ctx, catalogInterval, f.pollCatalog) })
	f.tasks.Go(func() { f.sizes.run(f.ctx, detailsInterval, f.overHTTP(f.pollSizes)) })
	f.tasks.Go(func() { f.gateways.run(f.ctx, detailsInterval, f.overHTTP(f.pollGateways)) })
	f.tasks.Go(func() { newPoller().run(f.ctx, detailsInterval, f.overHTTP(f.pollGC)) })
}

func (f *follower) pollCatalog(ctx context.Context) {
	defer f.sampleMetrics()

	c, err := f.o.Scheduler.Catalog(ctx)
	if err != nil {
		f.lackCatalog(err)
		return
	}

	f.failingSince = time.Time{}
	for _, e := range f.endpoints {
		v := e.viewOf(ctx, c)
		e.publish(v)
		if v.err == nil && v.keyspace.Quota.Bytes > 0 {
			f.sizes.wake()
		}
	}
}

// lackCatalog closes the endpoints when their permissions can no longer be trusted. A gateway that is
// cut off could otherwise serve serializable reads to a revoked caller for ever.
func (f *follower) lackCatalog(cause error) {
	if f.failingSince.IsZero() {
		f.failingSince = time.Now()
	}

	why := errNoCatalog
	if entry, _ := errcode.Of(cause); entry.Code == errcode.PermissionDenied {
		why = status.Errorf(codes.Unavailable, "flotilla: the scheduler rejects the gateway: %v", cause)
	} else if !f.o.TLS.Enabled() || time.Since(f.failingSince) < catalogPatience {
		return
	}

	for _, e := range f.endpoints {
		e.publish(&view{err: why, binding: e.view.Load().binding})
	}
}

// overHTTP returns a poll of the scheduler's HTTP API. After a failure, the last result stays.
func (f *follower) overHTTP(poll func(context.Context, *admin.Client) error) func(context.Context) {
	failing := false
	return func(ctx context.Context) {
		api, err := f.o.Admin(ctx)
		if err == nil {
			err = poll(ctx, api)
		}

		if err != nil && !failing && f.ctx.Err() == nil {
			f.o.Logger.Warn("etcd endpoints cannot renew their sizes, members or gc.life-time", "err", err)
		}
		failing = err != nil
	}
}

func (f *follower) pollSizes(ctx context.Context, api *admin.Client) error {
	list, _, err := keyspaceadmin.New(api).List(ctx)
	if err != nil {
		return err
	}

	for _, e := range f.endpoints {
		for _, k := range list.Keyspaces {
			if k.Name == e.Keyspace {
				e.usage.Store(&usage{keyspaceID: k.ID, bytes: k.Usage.Bytes})
			}
		}
	}
	return nil
}

func (f *follower) pollGateways(ctx context.Context, api *admin.Client) error {
	list, _, err := api.Gateways(ctx)
	if err != nil {
		return err
	}

	for _, e := range f.endpoints {
		e.members.learn(list.Gateways, time.Now())
	}
	return nil
}

func (f *follower) pollGC(ctx context.Context, api *admin.Client) error {
	gc, _, err := api.GC(ctx)
	if err != nil {
		return err
	}

	life, err := time.ParseDuration(gc.LifeTime)
	if err == nil {
		f.lifeTime.Store(int64(life))
	}
	return err
}

// gcLifeTime returns 0 until the scheduler has responded.
func (f *follower) gcLifeTime() time.Duration { return time.Duration(f.lifeTime.Load()) }
