package figures

import (
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
)

// A rate needs an interval between these limits. In a shorter one, a few requests would look like a
// spike. A longer one includes time without data, over which a rate would be interpolated.
const (
	minInterval = 500 * time.Millisecond
	maxInterval = step * 3 / 2
)

// load holds rates per second.
type load struct {
	requests, errors, readBytes, writtenBytes float64

	durations [figurespb.Buckets]float64 // requests by their duration, as far as that is known
}

// loadBetween returns the load between two responses of a store, or nil if they give no rate. The
// first may be nil.
func loadBetween(a, b *figurespb.Response) *load {
	interval := time.Duration(b.UptimeNanos - a.GetUptimeNanos())
	if a == nil || a.Run != b.Run || interval < minInterval || interval > maxInterval ||
		len(a.Requests) != figurespb.Buckets || len(b.Requests) != figurespb.Buckets {
		return nil
	}
	rate := func(from, to uint64) float64 { return float64(to-min(from, to)) / interval.Seconds() }
	l := &load{errors: rate(a.Errors, b.Errors), readBytes: rate(a.ReadBytes, b.ReadBytes), writtenBytes: rate(a.WrittenBytes, b.WrittenBytes)}
	for i := range l.durations {
		l.durations[i] = rate(a.Requests[i], b.Requests[i])
		l.requests += l.durations[i]
	}
	return l
}

// plus adds a load to a sum. Either may be nil, which is no data.
func plus(sum, l *load) *load {
	if l == nil {
		return sum
	}
	if sum == nil {
		sum = new(load)
	}
	sum.requests += l.requests
	sum.errors += l.errors
	sum.readBytes += l.readBytes
	sum.writtenBytes += l.writtenBytes
	for i := range sum.durations {
		sum.durations[i] += l.durations[i]
	}
	return sum
}

// percentile returns the seconds within which a share of the requests ended, or 0 without requests.
// It assumes that the requests of a bucket are spread evenly.
func (l *load) percentile(share float64) float64 {
	left := 0.0
	for _, n := range l.durations {
		left += n
	}
	left *= share
	for i, n := range l.durations {
		if n > 0 && left <= n {
			from, to := figurespb.BucketStart(i).Seconds(), figurespb.BucketStart(i+1).Seconds()
			return from + (to-from)*left/n
		}
		left -= n
	}
	return 0
}

func (l *load) show() *admin.Load {
	if l == nil {
		return nil
	}
	return &admin.Load{
		Requests: heat.Round(l.requests), Errors: heat.Round(l.errors), ReadBytes: heat.Round(l.readBytes), WrittenBytes: heat.Round(l.writtenBytes),
		P50Seconds: showSeconds(l.percentile(0.5)), P99Seconds: showSeconds(l.percentile(0.99)),
	}
}

func showSeconds(percentile float64) *float64 {
	if percentile == 0 {
		return nil
	}
	return new(heat.Round(percentile))
}

// trafficOf returns the rates of the regions in a response.
func trafficOf(r *figurespb.Response) (traffic []heat.Traffic) {
	interval := max(time.Duration(r.RegionsNanos), minInterval) // shorter if another caller has just asked
	for _, region := range r.Regions {
		traffic = append(traffic, perSecond(region, interval))
	}
	return traffic
}

func perSecond(r *figurespb.Region, interval time.Duration) heat.Traffic {
	rate := func(n uint64) float32 { return float32(float64(n) / interval.Seconds()) }
	return heat.Traffic{Region: r.GetId(), Rates: heat.Rates{
		heat.Reads: rate(r.GetReads()), heat.Writes: rate(r.GetWrites()), heat.ReadBytes: rate(r.GetReadBytes()), heat.WrittenBytes: rate(r.GetWrittenBytes()),
	}}
}

// fromHeartbeat returns the load and the busiest regions in a store's last heartbeat, or nil if that
// counts nothing. A heartbeat has neither errors nor durations. Its total of written bytes includes
// the writes of followers, so only those of the listed regions that the store leads are added up.
func fromHeartbeat(v *cluster.View, s *cluster.Store) (l *load, traffic []heat.Traffic) {
	interval := s.Facts().Interval
	if interval < minInterval {
		return nil, nil
	}
	reads, writes := queries(s.Stats.QueryStats)
	l = &load{requests: float64(reads+writes) / interval.Seconds(), readBytes: float64(s.Stats.BytesRead) / interval.Seconds()}
	for _, p := range s.Stats.PeerStats {
		counts := &figurespb.Region{Id: p.GetRegionId(), ReadBytes: p.GetReadBytes()}
		counts.Reads, counts.Writes = queries(p.GetQueryStats())
		if r := v.Region(counts.Id); r != nil && r.LeadsOn(s.Meta.Id) {
			counts.WrittenBytes = p.GetWrittenBytes()
		}
		l.writtenBytes += float64(counts.WrittenBytes) / interval.Seconds()
		traffic = append(traffic, perSecond(counts, interval))
	}
	return l, traffic
}

func queries(q *pdpb.QueryStats) (reads, writes uint64) {
	return q.GetGet() + q.GetScan(), q.GetPut() + q.GetDelete() + q.GetDeleteRange() + q.GetPrewrite() + q.GetCommit() + q.GetRollback()
}
