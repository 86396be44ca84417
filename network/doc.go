// Package network opens the connections of a cluster, in both directions.
//
//   - Dial and HTTPClient connect to members of the cluster, and never through the
//     environment's proxy. No other package dials (tests/layout has the rule).
//   - Resolver looks up their names, and does not wait for a silent name server.
//   - Listen returns a listener that leaves file descriptors for the process's own files:
//     it closes the longest idle client connections first, and the connections of
//     other members last.
//
// The package does not know the protocol on a connection.
package network
