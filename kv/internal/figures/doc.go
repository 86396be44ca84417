// Package figures counts the requests that a store serves, and reports them to the scheduler and
// to Prometheus.
//
// All counts but those of regions are cumulative. The caller computes rates from two responses, so a
// lost response loses nothing, and several callers do not disturb each other.
//
// The package cannot become a part of kv/server, whose released Options name the type Traffic.
package figures
