// Package storequery asks the stores for their slow requests, their resolved times and the Raft state
// of a region.
//
// It calls a store only while a user asks, and stores nothing in etcd. The stores' side is
// kv/internal/inspect and kv/internal/closedrpc.
package storequery
