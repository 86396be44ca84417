// Package clustertime keeps one host's wrong date from deciding when something expires.
//
// The leading scheduler compares the dates of the hosts, and an [Agreement] derives the cluster's time
// from them. Timestamps follow that time. The scheduler also sends it to the stores and the gateways,
// with the catalog.
//
// Each process keeps the last such time in a [Clock], and advances it by its monotonic clock, which
// does not jump. The process uses its own date while that is within [Tolerance] of the cluster's time,
// so nothing changes for a host whose date is right.
//
// Only expiry depends on this package. The order of timestamps needs no clock.
// docs/adr/0080-hosts-agree-on-the-time.md gives the reasons for the design.
package clustertime
