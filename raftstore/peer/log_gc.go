package peer

import (
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
)

// logGC decides how far the log is compacted. The leader proposes, in a CompactLog entry,
// an index that the replicas no longer need. Each store compacts up to that index or to
// its engine's durable applied index, whichever is lower.
type logGC struct {
	ticks    int
	replicas uint64 // the index of the last applied CompactLog
	flushed  flushedIndex
}

func (g *logGC) onTick(durableSequence uint64) {
	g.ticks++
	g.flushed.OnDurable(durableSequence)
}

func (g *logGC) onCompacted(index uint64) { g.replicas = max(g.replicas, index) }

func (g *logGC) due(every int) bool {
	if g.ticks < every {
		return false
	}
	g.ticks = 0
	return true
}

// CutBytes is the size from which a log is compacted however few entries it has. A few
// large entries of an idle region would otherwise pin all later writes of other regions.
const CutBytes = 128 << 10

// worthCutting reports whether so many of the first entries are worth a cut.
func (p *Peer) worthCutting(entries uint64) bool {
	return entries >= p.config.LogGCEntries || entries > 0 && p.log.Bytes() >= CutBytes
}

// collectLog proposes a compaction when that is worth it, and cuts this store's
// log as far as it may.
func (p *Peer) collectLog(out *Output) {
	if p.leads() && !p.merge.closed() {
		p.proposeCompaction(out)
	}
	cut := min(p.gc.replicas, p.gc.flushed.Durable(), p.appliedIndex)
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

// compactable returns the index up to which the log is not needed. The log is kept for a
// lagging replica, even a silent one, because entries are cheaper than a snapshot. Beyond
// the configured limits the older half is dropped.
func (p *Peer) compactable(first uint64) uint64 {
	if !p.snapshots.offered {
		return p.raft.MinMatch()
	}
	lowest := p.raft.Status().Durable
	for _, m := range p.raft.Status().Progress {
		// A replica that waits for a snapshot needs the entries after it.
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
	} // else: not the leader any more, or too much is in progress; the next look tries again
}
