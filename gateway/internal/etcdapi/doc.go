// Package etcdapi serves etcd's v3 API over gRPC and JSON, with one port for each keyspace. The data
// is in an etcdstore.Store.
//
// A request passes three layers:
//
//  1. A transport (grpc.go or json.go) admits it through core.Service, and reads it.
//  2. call.go checks the caller's permission and the quota of requests, limits the call's time and
//     memory, and translates its error.
//  3. A service carries it out. Those for keys, leases, watches, locks and elections see only a
//     backend. The others are in maintenance.go and members.go.
//
// Stores cannot check the callers, because one commit holds the writes of several, and many reads are
// served from memory. The gateway therefore names one user to the stores, and checks each caller
// against its core.Catalog, which has the rules for an outage. A schedulerPoller renews the catalog
// every second, and then ends the streams and waiting locks that are no longer allowed.
//
// A sequencer trusts these checks for the calls that the gateway forwards to it (links.go).
package etcdapi
