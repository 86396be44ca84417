// Package storequery asks the stores for their slow requests and for the Raft state of a region.
//
// It calls a store only while a user asks, and stores nothing in etcd. The stores' side is
// kv/internal/inspect.
package storequery
