// Package enginemetrics exports the counters of a storage engine to Prometheus.
//
// It reads them at each scrape and keeps no state, so the engines need not know Prometheus.
package enginemetrics
