package etcdapi

import (
	"context"

	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// lockService implements etcd's service Lock with etcd's own server.
type lockService struct {
	v3lockpb.UnimplementedLockServer
	*dataServices
}

func (s lockService) Lock(ctx context.Context, r *v3lockpb.LockRequest) (*v3lockpb.LockResponse, error) {
	lock := func(c *localCall) (*v3lockpb.LockResponse, error) {
		return v3lock.NewLockServer(c.client).Lock(c.ctx, r)
	}
	return callWaiting(ctx, s.dataServices, concurrency.ErrSessionExpired, lock)
}

func (s lockService) Unlock(ctx context.Context, r *v3lockpb.UnlockRequest) (*v3lockpb.UnlockResponse, error) {
	return callLocal(ctx, s.dataServices, func(c *localCall) (*v3lockpb.UnlockResponse, error) {
		return v3lock.NewLockServer(c.client).Unlock(c.ctx, r)
	})
}
