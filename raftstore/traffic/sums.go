package traffic

import "github.com/flotillakv/flotilla/internal/pb/figurespb"

// Sums are the part of Counts that the scheduler's heat map shows.
type Sums struct{ reads, writes, readBytes, writtenBytes uint64 }

// Advance moves s to c and returns the difference, or nil if there is none. Every replica applies
// writes, so their bytes count only for the one that leads.
func (s *Sums) Advance(c Counts, region uint64, leads bool) *figurespb.Region {
	before := *s
	*s = Sums{
		reads:     c.of(Get) + c.of(Scan),
		writes:    c.of(Put) + c.of(Delete) + c.of(DeleteRange) + c.of(Prewrite) + c.of(Commit) + c.of(Rollback),
		readBytes: c[readBytes], writtenBytes: c[writtenBytes],
	}
	if !leads {
		before.writtenBytes = s.writtenBytes
	}
	if *s == before {
		return nil
	}
	return &figurespb.Region{
		Id: region, Reads: s.reads - before.reads, Writes: s.writes - before.writes,
		ReadBytes: s.readBytes - before.readBytes, WrittenBytes: s.writtenBytes - before.writtenBytes,
	}
}
