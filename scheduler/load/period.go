package load

import (
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

const (
	// minPeriod is the shortest time that gives a rate. A store also sends heartbeats out of turn.
	minPeriod = 4 * time.Second

	// maxListed limits the replicas of one period.
	maxListed = 2000
)

// period adds up the counts of a store's heartbeats. The zero value is empty.
type period struct {
	length  time.Duration
	total   Rates
	regions map[uint64]Rates
	order   []uint64 // the keys of regions
}

func (p *period) add(stats *pdpb.StoreStats, interval time.Duration) {
	if p.regions == nil {
		p.regions = make(map[uint64]Rates, min(len(stats.PeerStats), maxListed))
	}
	p.length += interval
	p.total = p.total.plus(counts(stats.QueryStats, stats.BytesRead, stats.KeysRead, stats.BytesWritten, stats.KeysWritten), 1)
	for _, s := range stats.PeerStats {
		sum, listed := p.regions[s.GetRegionId()]
		if !listed && len(p.order) == maxListed {
			continue
		}
		if !listed {
			p.order = append(p.order, s.GetRegionId())
		}
		p.regions[s.GetRegionId()] = sum.plus(counts(s.GetQueryStats(), s.GetReadBytes(), s.GetReadKeys(), s.GetWrittenBytes(), s.GetWrittenKeys()), 1)
	}
}

func (p *period) perSecond(counts Rates) Rates { return Rates{}.plus(counts, 1/p.length.Seconds()) }

func counts(q *pdpb.QueryStats, readBytes, readKeys, writtenBytes, writtenKeys uint64) Rates {
	return Rates{
		ReadQueries: float64(q.GetGet() + q.GetScan()), ReadBytes: float64(readBytes), ReadKeys: float64(readKeys),
		WriteQueries: float64(q.GetPut() + q.GetDelete() + q.GetDeleteRange() + q.GetPrewrite() + q.GetCommit() + q.GetRollback()),
		WriteBytes:   float64(writtenBytes), WriteKeys: float64(writtenKeys),
	}
}
