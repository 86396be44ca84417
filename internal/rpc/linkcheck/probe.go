package linkcheck

import (
	"context"
	"slices"
	"sync"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// ClientPorts returns the members that do not respond to gRPC's health check. A rejection is a
// response too. addrs has their addresses by id, and conns keeps the connections that work.
func ClientPorts(ctx context.Context, conns *storeconn.Pool, addrs map[uint64]string) []uint64 {
	conns.Retain(func(id uint64, addr string) bool { return addrs[id] == addr })

	return Unreachable(addrs, func(id uint64, addr string) bool {
		conn, err := conns.AcquireAt(id, addr)
		if err != nil {
			return false
		}

		_, err = healthpb.NewHealthClient(conn).Check(ctx, new(healthpb.HealthCheckRequest))
		failed := storeconn.Unreachable(err) || err != nil && ctx.Err() != nil
		conn.Release(failed)
		return !failed
	})
}

// Unreachable probes all addresses concurrently, and returns the sorted ids of those that fail.
func Unreachable(addrs map[uint64]string, responds func(id uint64, addr string) bool) (ids []uint64) {
	var mu sync.Mutex
	var probes sync.WaitGroup
	for id, addr := range addrs {
		probes.Go(func() {
			if !responds(id, addr) {
				mu.Lock()
				defer mu.Unlock()
				ids = append(ids, id)
			}
		})
	}
	probes.Wait()

	slices.Sort(ids)
	return ids
}
