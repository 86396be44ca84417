package logstore

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
)

// Entries returns the entries of [lo, hi), as many from the front as fit
// maxBytes, but at least one. They must not be changed. An entry counts as many
// bytes as it takes in the log, which is its data and context and up to 15 more.
//
// Recent entries come from memory; older ones are read from their files and checked,
// and damage is a *Corrupt.
func (r *Region) Entries(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error) {
	p, err := r.plan(lo, hi, maxBytes)
	if err != nil {
		return nil, err
	}
	defer p.release()
	return p.execute()
}

// readPlan is computed under the region's lock: the positions to read, whose segments
// it holds, and the cached entries that follow them.
type readPlan struct {
	region   uint64
	first    uint64
	onDisk   []position
	segments []*segment // one for each change of segment in onDisk, in order
	cached   []*eraftpb.Entry
}

func (r *Region) plan(lo, hi, maxBytes uint64) (readPlan, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	switch {
	case lo > hi:
		return readPlan{}, errors.Errorf("region %d: invalid entry range from %d to %d", r.id, lo, hi)
	case lo <= r.truncated.index:
		return readPlan{}, raft.ErrCompacted
	case hi > r.entries.end():
		return readPlan{}, raft.ErrUnavailable
	case lo == hi:
		return readPlan{}, nil
	}
	bytes, end := uint64(r.entries.at(lo).length), lo+1
	for ; end < hi; end++ {
		if bytes += uint64(r.entries.at(end).length); bytes > maxBytes {
			break
		}
	}
	p := readPlan{region: r.id, first: lo}
	cachedFrom := end // the first index that comes from memory
	if len(r.cached.items) > 0 && r.cached.base < end {
		cachedFrom = max(lo, r.cached.base)
		p.cached = append(p.cached, r.cached.slice(cachedFrom, end)...)
	}
	p.onDisk = append(p.onDisk, r.entries.slice(lo, cachedFrom)...)
	for i, at := range p.onDisk {
		if i == 0 || at.segment != p.onDisk[i-1].segment {
			s := r.store.segment(uint64(at.segment))
			s.acquire() // before the region can be compacted
			p.segments = append(p.segments, s)
		}
	}
	return p, nil
}

func (p *readPlan) release() {
	for _, s := range p.segments {
		s.release()
	}
}

func (p *readPlan) execute() ([]*eraftpb.Entry, error) {
	if len(p.onDisk) == 0 {
		return p.cached, nil
	}
	entries := make([]*eraftpb.Entry, 0, len(p.onDisk)+len(p.cached))
	for at, s := 0, 0; at < len(p.onDisk); s++ {
		for to := 0; at < len(p.onDisk) && uint64(p.onDisk[at].segment) == p.segments[s].number; at = to {
			to = spanEnd(p.onDisk, at)
			var err error
			if entries, err = p.read(p.segments[s], at, to, entries); err != nil {
				return nil, err
			}
		}
	}
	return append(entries, p.cached...), nil
}

const (
	spanBytes    = 1 << 20  // read at once, unless one entry is larger
	spanGapBytes = 32 << 10 // of other regions' entries, rather read than skipped
)

// spanEnd returns the end of the positions from at on that one read should fetch.
func spanEnd(ps []position, at int) int {
	first := ps[at]
	to := at + 1
	for ; to < len(ps) && ps[to].segment == first.segment; to++ {
		before := ps[to-1]
		if ps[to].offset-before.offset-before.length > spanGapBytes ||
			ps[to].offset+ps[to].length-first.offset > spanBytes {
			break
		}
	}
	return to
}

// read fetches the entries of onDisk[at:to] with one read and appends them.
func (p *readPlan) read(s *segment, at, to int, entries []*eraftpb.Entry) ([]*eraftpb.Entry, error) {
	from, last := p.onDisk[at].offset, p.onDisk[to-1]
	buf := make([]byte, last.offset+last.length-from)
	if _, err := s.file.ReadAt(buf, int64(from)); err != nil {
		return nil, errors.Wrapf(err, "region %d: read log %s at %d", p.region, s.name, from)
	}
	for i := at; i < to; i++ {
		pos := p.onDisk[i]
		body := buf[pos.offset-from:][:pos.length]
		if checksum(body) != pos.sum {
			return nil, &Corrupt{File: s.name, Offset: int64(pos.offset),
				What: errors.Errorf("entry %d of region %d fails its checksum", p.first+uint64(i), p.region).Error()}
		}
		e, err := decodeEntry(p.first+uint64(i), body)
		if err != nil {
			return nil, &Corrupt{File: s.name, Offset: int64(pos.offset), What: err.Error()}
		}
		entries = append(entries, e)
	}
	return entries, nil
}
