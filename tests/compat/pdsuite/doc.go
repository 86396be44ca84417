// Package pdsuite makes the calls of a PD client against a running scheduler. It looks up
// regions, stores and timestamps, from one caller and from many at once.
//
// The neighbouring modules compile it once per release of the PD client. Each supplies
// its client, and may require that look-ups use the QueryRegion stream. The suite
// verifies this by counting the calls of each method.
//
// RunSurface finds the methods of the gRPC and HTTP clients by reflection. Each needs a check
// of its result, or a reason why it does not apply and a prompt rejection that says so.
//
// The environment names the cluster; the runner in tests/compat starts it.
package pdsuite
