// Package enginemetrics exports the counters of a storage engine to Prometheus.
package enginemetrics
