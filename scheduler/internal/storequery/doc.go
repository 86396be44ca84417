// Package storequery asks the stores for their slow requests, their waiters for locks, their resolved
// times and the Raft state of a region. It also asks them whether one of them can stop.
//
// It calls a store only while a user asks, and stores nothing in etcd. The stores' side is
// kv/server/inspect.go, kv/internal/closedrpc and TiKV's GetLockWaitInfo.
package storequery
