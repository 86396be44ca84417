package server

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
)

// requestCounter counts the requests of clients. The zero value is ready.
type requestCounter struct {
	requests [figurespb.Buckets]atomic.Uint64
	micros   atomic.Uint64 // the sum of their durations
	errors   atomic.Uint64
}

// Served counts n requests that took the same time, with or without an error.
func (c *requestCounter) Served(n int, took time.Duration) {
	c.requests[figurespb.Bucket(took)].Add(uint64(n))
	c.micros.Add(uint64(n) * uint64(took.Microseconds()))
}

// Failed counts n errors.
func (c *requestCounter) Failed(n int) { c.errors.Add(uint64(n)) }

func (c *requestCounter) buckets() []uint64 {
	counts := make([]uint64, len(c.requests))
	for i := range counts {
		counts[i] = c.requests[i].Load()
	}
	return counts
}

var (
	requestsMetric = prometheus.NewDesc("flotilla_server_requests_total",
		"Requests of clients that got a response or an error. Every command of a batch counts.", nil, nil)
	errorsMetric = prometheus.NewDesc("flotilla_server_request_errors_total",
		"Requests of clients that were rejected or failed, without key errors such as locks and write conflicts.", nil, nil)
	durationMetric = prometheus.NewDesc("flotilla_server_request_duration_seconds",
		"Time from the arrival of a request until its response is ready. Every command of a batch counts.", nil, nil)
)

// Prometheus gets every fourth bound, from 33 µs on.
const firstBound, boundEvery = 16, 4

// Describe implements prometheus.Collector.
func (c *requestCounter) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, to) }

// Collect implements prometheus.Collector.
func (c *requestCounter) Collect(to chan<- prometheus.Metric) {
	total, below := uint64(0), make(map[float64]uint64)
	for i, n := range c.buckets() {
		if i >= firstBound && i%boundEvery == 0 {
			below[figurespb.BucketStart(i).Seconds()] = total
		}
		total += n
	}
	to <- prometheus.MustNewConstMetric(requestsMetric, prometheus.CounterValue, float64(total))
	to <- prometheus.MustNewConstMetric(errorsMetric, prometheus.CounterValue, float64(c.errors.Load()))
	to <- prometheus.MustNewConstHistogram(durationMetric, total, float64(c.micros.Load())/1e6, below)
}
