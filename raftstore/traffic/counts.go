package traffic

import (
	"cmp"
	"slices"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// Query is a kind of request, as pdpb.QueryStats counts them.
type Query uint8

// The kinds. A request for several keys counts once.
const (
	NoQuery Query = iota // not reported
	Get
	Scan
	Put
	Delete
	DeleteRange
	Prewrite
	Commit
	Rollback
)

// The indexes of Counts.
const (
	readBytes = iota
	readKeys
	writtenBytes
	writtenKeys
	firstQuery
	measures = firstQuery + int(Rollback) + 1
)

// Counts are the bytes and keys that were read and written, and the requests that were served.
type Counts [measures]uint64

func (c *Counts) of(q Query) uint64 { return c[firstQuery+int(q)] }

// Advance moves c to now, and returns the difference.
func (c *Counts) Advance(now Counts) (since Counts) {
	for i := range c {
		since[i] = now[i] - c[i]
	}
	*c = now
	return since
}

func (c *Counts) queryStats() *pdpb.QueryStats {
	return &pdpb.QueryStats{
		Get: c.of(Get), Scan: c.of(Scan), Put: c.of(Put), Delete: c.of(Delete), DeleteRange: c.of(DeleteRange),
		Prewrite: c.of(Prewrite), Commit: c.of(Commit), Rollback: c.of(Rollback),
	}
}

// FillRegion writes c to a region heartbeat.
func (c *Counts) FillRegion(r *pdpb.RegionHeartbeatRequest) {
	r.BytesRead, r.KeysRead, r.BytesWritten, r.KeysWritten = c[readBytes], c[readKeys], c[writtenBytes], c[writtenKeys]
	r.QueryStats = c.queryStats()
}

// mostPeers bounds the replicas that a store heartbeat lists.
const mostPeers = 1000

// Report gathers the traffic of a store's replicas in one interval.
type Report struct {
	total Counts
	peers []peerCounts
}

type peerCounts struct {
	region uint64
	counts Counts
	share  float64 // the largest of its parts of the store's totals
}

// Add adds the traffic of a region's replica, unless it was idle.
func (r *Report) Add(region uint64, c Counts) {
	if c == (Counts{}) {
		return
	}
	for i := range c {
		r.total[i] += c[i]
	}
	r.peers = append(r.peers, peerCounts{region: region, counts: c})
}

// FillStore writes the totals and the busiest replicas to a store heartbeat. A replica is as busy
// as its largest part of any total, so that many large writes do not hide a few hot reads.
func (r *Report) FillStore(s *pdpb.StoreStats) {
	s.BytesRead, s.KeysRead, s.BytesWritten, s.KeysWritten = r.total[readBytes], r.total[readKeys], r.total[writtenBytes], r.total[writtenKeys]
	s.QueryStats = r.total.queryStats()
	for i := range r.peers {
		p := &r.peers[i]
		for measure, n := range p.counts {
			p.share = max(p.share, float64(n)/float64(max(1, r.total[measure])))
		}
	}
	slices.SortFunc(r.peers, func(a, b peerCounts) int {
		return cmp.Or(cmp.Compare(b.share, a.share), cmp.Compare(a.region, b.region))
	})
	for _, p := range r.peers[:min(len(r.peers), mostPeers)] {
		c := &p.counts
		s.PeerStats = append(s.PeerStats, &pdpb.PeerStat{
			RegionId: p.region, ReadBytes: c[readBytes], ReadKeys: c[readKeys], WrittenBytes: c[writtenBytes], WrittenKeys: c[writtenKeys],
			QueryStats: c.queryStats(),
		})
	}
}
