// Package catalogwire defines the scheduler's methods for the catalog of keyspaces and rights.
//
// Like the other methods of our own service, each takes a pdpb.GetClusterConfigRequest and returns a
// pdpb.GetClusterConfigResponse. The arguments are unknown fields of the request, and the results
// are unknown fields of the response's cluster.
package catalogwire
