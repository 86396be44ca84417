package etcdapi

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

const (
	catalogInterval = time.Second
	detailsInterval = 5 * time.Second
)

// schedulerPoller tells the endpoints what the scheduler knows.
type schedulerPoller struct {
	*Server
	catalog, sizes, gateways, gc, limits *poller

	lifeTime atomic.Int64
}

func newSchedulerPoller(s *Server) *schedulerPoller {
	return &schedulerPoller{
		Server: s, catalog: newPoller(), sizes: newPoller(), gateways: newPoller(), gc: newPoller(), limits: newPoller(),
	}
}

func (p *schedulerPoller) start() {
	p.tasks.Go(func() { p.catalog.run(p.ctx, catalogInterval, p.pollCatalog) })
	p.tasks.Go(func() { p.sizes.run(p.ctx, detailsInterval, p.overHTTP(p.pollSizes)) })
	p.tasks.Go(func() { p.gateways.run(p.ctx, detailsInterval, p.overHTTP(p.pollGateways)) })
	p.tasks.Go(func() { p.gc.run(p.ctx, detailsInterval, p.overHTTP(p.pollGC)) })
	p.tasks.Go(func() { p.limits.run(p.ctx, detailsInterval, p.overHTTP(p.pollLimits)) })
}

// pollCatalog ignores the poll's deadline, which would pass just before a fetch's own timeout and
// so hide the failure.
func (p *schedulerPoller) pollCatalog(context.Context) {
	defer p.sampleMetrics()
	defer p.reconsiderWithdrawals()

	c, err := p.o.Catalog.Permissions(p.ctx, p.o.TLS.Enabled())
	switch {
	case p.ctx.Err() != nil:
	case errors.Is(err, core.ErrPermissionsExpired):
		p.closeEndpoints(errNoCatalog)
	case err != nil:
		p.closeEndpoints(status.Errorf(codes.Unavailable, "flotilla: the scheduler rejects the gateway: %v", err))
	case c != p.published.Load():
		p.publishCatalog(c)
	}
}

func (p *schedulerPoller) publishCatalog(c *keyspace.Catalog) {
	ctx, cancel := context.WithTimeout(p.ctx, pollTimeout)
	defer cancel()

	p.published.Store(c)
	p.o.Follow(p.Server, c)
	for _, e := range p.endpoints() {
		v := e.viewOf(ctx, c)
		e.publish(v)
		if v.binding != nil {
			v.binding.store.SetCacheBytes(p.cacheShare())
		}
		if v.err == nil && v.keyspace.Quota.Bytes > 0 {
			p.sizes.wake()
		}
	}
}

// closeEndpoints rejects all requests. The stores stay open for the locks that still wait.
func (p *schedulerPoller) closeEndpoints(why error) {
	for _, e := range p.endpoints() {
		e.publish(&view{err: why, binding: e.view.Load().binding})
	}
}

// overHTTP returns a poll of the scheduler's HTTP API. After a failure, the last result stays.
func (p *schedulerPoller) overHTTP(poll func(context.Context, *admin.Client) error) func(context.Context) {
	failing := false
	return func(ctx context.Context) {
		if len(p.endpoints()) == 0 {
			return
		}

		api, err := p.o.Admin(ctx)
		if err == nil {
			err = poll(ctx, api)
		}

		if err != nil && !failing && p.ctx.Err() == nil {
			p.o.Logger.Warn("etcd endpoints cannot renew their sizes, members, limits or gc.life-time", "err", err)
		}
		failing = err != nil
	}
}

func (p *schedulerPoller) pollSizes(ctx context.Context, api *admin.Client) error {
	list, _, err := keyspaceadmin.New(api).List(ctx)
	if err != nil {
		return err
	}

	for _, e := range p.endpoints() {
		for _, k := range list.Keyspaces {
			if k.Name == e.Keyspace {
				e.usage.Store(&usage{keyspaceID: k.ID, bytes: k.Usage.Bytes})
			}
		}
	}
	return nil
}

func (p *schedulerPoller) pollGateways(ctx context.Context, api *admin.Client) error {
	list, _, err := api.Gateways(ctx)
	if err != nil {
		return err
	}

	for _, e := range p.endpoints() {
		e.members.learn(list.Gateways, time.Now())
	}
	return nil
}

func (p *schedulerPoller) pollGC(ctx context.Context, api *admin.Client) error {
	gc, _, err := api.GC(ctx)
	if err != nil {
		return err
	}

	life, err := time.ParseDuration(gc.LifeTime)
	if err == nil {
		p.lifeTime.Store(int64(life))
	}
	return err
}

// gcLifeTime returns 0 until the scheduler has responded.
func (p *schedulerPoller) gcLifeTime() time.Duration { return time.Duration(p.lifeTime.Load()) }
