package peer

import (
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
)

// logGC decides what of the log may go. It takes two: the leader knows what
// every replica has, and says so in a CompactLog entry; each store knows what
// its own engine would bring back after a crash, and cuts to the smaller one.
type logGC struct {
	ticks    int
	replicas uint64   // every replica has the log up to here, says a compaction that was applied
	durable  uint64   // the engine brings back at least this applied index
	samples  []sample // applied indexes whose batches may not be durable yet, oldest first
}

// sample says that a batch with that sequence number holds that applied index.
type sample struct{ sequence, index uint64 }

// maxSamples bounds the memory of a region whose engine does not flush. Fewer
// samples only mean that a cut comes a little later.
const maxSamples = 32

func (g *logGC) onApplied(index, sequence uint64) {
	if len(g.samples) == maxSamples {
		kept := g.samples[:0]
		for i := 0; i < maxSamples; i += 2 {
			kept = append(kept, g.samples[i])
		}
		g.samples = kept
	}
	g.samples = append(g.samples, sample{sequence, index})
}

func (g *logGC) onTick(durableSequence uint64) {
	g.ticks++
	n := 0
	for n < len(g.samples) && g.samples[n].sequence <= durableSequence {
		g.durable = g.samples[n].index
		n++
	}
	if n > 0 {
		g.samples = append(g.samples[:0], g.samples[n:]...)
	}
}

func (g *logGC) onCompacted(index uint64) { g.replicas = max(g.replicas, index) }

func (g *logGC) due(every int) bool {
	if g.ticks < every {
		return false
	}
	g.ticks = 0
	return true
}

// cutBytes is how large a log is cut however few entries it has: a few long ones in
// a region that falls idle would hold all that other regions write after them.
const cutBytes = 128 << 10

// worthCutting says whether so many of the first entries are worth a cut.
func (p *Peer) worthCutting(entries uint64) bool {
	return entries >= p.config.LogGCEntries || entries > 0 && p.log.Bytes() >= cutBytes
}

// collectLog proposes a compaction when that is worth it, and cuts this store's
// log as far as it may.
func (p *Peer) collectLog(out *Output) {
	if p.leads() && !p.merge.closed() {
		p.proposeCompaction(out)
	}
	cut := min(p.gc.replicas, p.gc.durable, p.appliedIndex)
	if after, kept := p.merge.keeps(); kept {
		cut = min(cut, after)
	}
	first := p.log.FirstIndex()
	if cut < first || !p.worthCutting(cut-first+1) {
		return
	}
	term, err := p.log.Term(cut)
	if err != nil {
		return // not in the durable log yet; the next look will find it
	}
	out.Group.Compact(p.region.Id, cut, term)
}

// compactable is up to where the log is not needed. A replica that is behind keeps it,
// whether it answers or not, because entries are cheaper than a snapshot; but not
// more of it than the limits allow: then the older half goes.
func (p *Peer) compactable(first uint64) uint64 {
	if !p.snapshots.offered {
		return p.raft.MinMatch()
	}
	lowest := p.raft.Status().Durable
	for _, m := range p.raft.Status().Progress {
		// Whoever waits for a snapshot needs what follows it.
		lowest = min(lowest, max(m.Match, m.PendingSnapshot))
	}
	if p.appliedIndex-first >= p.config.LogGCMaxEntries || p.log.Bytes() >= p.config.LogGCMaxBytes {
		lowest = max(lowest, first+(p.appliedIndex-first)/2)
	}
	return lowest
}

func (p *Peer) proposeCompaction(out *Output) {
	first := max(p.log.FirstIndex(), p.gc.replicas+1)
	if p.appliedIndex < first || !p.worthCutting(p.appliedIndex-first) {
		return
	}
	match := min(p.compactable(first), p.appliedIndex)
	if match < first || !p.worthCutting(match-first) {
		return
	}
	term, err := p.log.Term(match)
	if err != nil {
		return
	}
	_, err = p.proposeAdmin(&raft_cmdpb.AdminRequest{
		CmdType:    raft_cmdpb.AdminCmdType_CompactLog,
		CompactLog: &raft_cmdpb.CompactLogRequest{CompactIndex: match, CompactTerm: term},
	}, nil)
	if err == nil {
		out.Counters.Compactions++
	} // else: not the leader any more, or too much is under way; the next look tries again
}
