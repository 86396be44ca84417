package catalog

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/load"
)

func gauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("flotilla_scheduler_"+name, help, labels, nil)
}

var (
	behindGauge   = gauge("catalog_unconfirmed_stores", "Stores that have not confirmed the newest keyspaces and permissions.")
	bytesGauge    = gauge("keyspace_bytes", "Estimated size of a keyspace: one replica, with old versions.", "keyspace")
	quotaGauge    = gauge("keyspace_quota_bytes", "A keyspace's quota of bytes, or 0 if it has none.", "keyspace")
	fullGauge     = gauge("keyspace_full", "1 while a keyspace rejects puts because of its quota, otherwise 0.", "keyspace")
	regionsGauge  = gauge("keyspace_regions", "Regions of a keyspace.", "keyspace")
	requestsGauge = gauge("keyspace_requests_per_second", "Recent requests to a keyspace, by type: read or write. Regions that are almost idle do not count.", "keyspace", "type")
)

// Metrics returns a collector of the keyspaces' figures. It exports nothing while of returns nil.
func Metrics(of func() *Keeper) prometheus.Collector { return metrics{of} }

type metrics struct{ of func() *Keeper }

// Describe implements prometheus.Collector.
func (metrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{behindGauge, bytesGauge, quotaGauge, fullGauge, regionsGauge, requestsGauge} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m metrics) Collect(to chan<- prometheus.Metric) {
	k := m.of()
	if k == nil {
		return
	}
	send := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	x, usage := k.current.Load().index, k.Usage()
	send(behindGauge, float64(len(k.Unconfirmed(x.Revision))))
	for _, space := range x.Keyspaces {
		u, measured := usage[space.ID]
		if !measured || space.State == keyspace.Tombstone {
			continue
		}
		full := 0.0
		if space.Full {
			full = 1
		}
		send(bytesGauge, float64(u.Bytes), space.Name)
		send(quotaGauge, float64(space.Quota.Bytes), space.Name)
		send(fullGauge, full, space.Name)
		send(regionsGauge, float64(u.Regions), space.Name)
		send(requestsGauge, u.Load[load.ReadQueries], space.Name, "read")
		send(requestsGauge, u.Load[load.WriteQueries], space.Name, "write")
	}
}
