package logstore

import (
	"fmt"

	"github.com/pkg/errors"
)

// replay publishes all groups of the segments, and leaves the write position after the
// last of them.
//
// Groups are numbered without gaps over all segments, and each is written only after
// the one before was synced. So where the groups of a segment end, either the next
// segment continues with the very next number, and nothing was lost; or nothing follows
// anywhere, and the bytes there were never acknowledged. Everything else is damage.
func (s *Store) replay() error {
	var ends []*scanner // of segments since the last group; nothing followed yet
	for _, seg := range s.segments {
		scan := &scanner{segment: seg, at: blockBytes}
		for {
			g, ok, err := scan.group(scan.at)
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			if err := s.checkFollows(g, scan, ends); err != nil {
				return err
			}
			if err := s.replayGroup(scan, g); err != nil {
				return err
			}
			ends = nil
		}
		ends = append(ends, scan)
	}
	for _, end := range ends {
		if err := s.checkEnd(end); err != nil {
			return err
		}
	}
	if s.active == nil {
		s.active, s.at = s.segments[0], blockBytes
	}
	return nil
}

// checkFollows checks that a group found by scan is the next one. Only the first
// group of a log whose older segments were purged may have any number; were it
// preceded by segments without groups, these must have been purged too, or their
// groups are lost.
func (s *Store) checkFollows(g group, scan *scanner, ends []*scanner) error {
	if s.active == nil && s.segments[0].number > 1 {
		if len(ends) > 0 {
			s.skipped = ends[len(ends)-1].segment
		}
		return nil
	}
	if g.sequence == s.sequence.Load()+1 && g.previous == s.sum {
		return nil
	}
	return s.gap(g, scan, ends)
}

// gap returns the error that locates the groups missing before g.
func (s *Store) gap(g group, scan *scanner, ends []*scanner) error {
	where := scan
	if len(ends) > 0 {
		where = ends[0]
	}
	for _, end := range ends {
		if err := s.checkNoLaterGroup(end); err != nil {
			return err
		}
		if end.at == blockBytes { // rather a damaged first group than an unused segment
			where = end
		}
	}
	return &Corrupt{File: where.segment.name, Offset: where.at,
		What: fmt.Sprintf("group %d should follow here, but the next one is %d in %s", s.sequence.Load()+1, g.sequence, scan.segment.name)}
}

// replayGroup publishes a group and moves the write position and the scan past it.
func (s *Store) replayGroup(scan *scanner, g group) error {
	d := decoder{buf: g.bytes, at: groupHeaderBytes}
	for d.more() {
		at := d.at
		rec, err := d.next()
		if err != nil {
			return &Corrupt{File: scan.segment.name, Offset: scan.at + int64(at), What: err.Error()}
		}
		s.publish(&rec, scan.segment, scan.at)
	}
	scan.at += alignUp(int64(len(g.bytes)))
	s.active, s.at, s.sum = scan.segment, scan.at, g.sum
	s.sequence.Store(g.sequence)
	return nil
}

// checkEnd checks the end of a segment when no later segment has a group.
func (s *Store) checkEnd(end *scanner) error {
	if err := s.checkNoLaterGroup(end); err != nil {
		return err
	}
	torn, err := end.torn(s.sequence.Load() + 1)
	if torn {
		s.metrics.cutTail()
		s.options.Logger.Warn("raft log: cut a torn tail", "file", end.segment.name, "offset", end.at,
			"sequence", s.sequence.Load()+1)
	}
	return err
}

// checkNoLaterGroup looks for a later group in the same segment: it proves that the
// bytes at the end of the scan were durable once.
func (s *Store) checkNoLaterGroup(end *scanner) error {
	for at := end.at + blockBytes; at < end.segment.size; at += blockBytes {
		g, ok, err := end.group(at)
		if err != nil {
			return err
		}
		if ok {
			return &Corrupt{File: end.segment.name, Offset: end.at,
				What: fmt.Sprintf("group %d is damaged, but group %d after it is intact", s.sequence.Load()+1, g.sequence)}
		}
	}
	return nil
}

// group is one Write as read back.
type group struct {
	groupHeader
	sum   uint32
	bytes []byte // header and payload; good until the scanner reads on
}

// scanner reads the groups of one segment.
type scanner struct {
	segment *segment
	at      int64 // after the last good group

	buf   []byte
	bufAt int64
}

// scanBytes is read at once, unless one group is larger.
const scanBytes = 1 << 20

// group returns the group at an offset, or false if no intact group of this generation is there.
func (sc *scanner) group(at int64) (group, bool, error) {
	h, sum, ok, err := sc.header(at)
	if !ok || err != nil {
		return group{}, false, err
	}
	b, err := sc.read(at, groupHeaderBytes+int64(h.payload))
	if err != nil || checksum(b[8:]) != sum {
		return group{}, false, err
	}
	return group{groupHeader: h, sum: sum, bytes: b}, true, nil
}

// header returns a group's header at an offset, if one of this generation is there that
// fits the segment.
func (sc *scanner) header(at int64) (h groupHeader, sum uint32, ok bool, err error) {
	if at+groupHeaderBytes > sc.segment.size {
		return h, 0, false, nil
	}
	b, err := sc.read(at, groupHeaderBytes)
	if err != nil {
		return h, 0, false, err
	}
	h, sum, ok = decodeGroupHeader(b)
	ok = ok && h.generation == sc.segment.generation &&
		at+groupHeaderBytes+int64(h.payload) <= sc.segment.size
	return h, sum, ok, nil
}

// torn reports whether the beginning of the given group lies at the scan's end.
func (sc *scanner) torn(sequence uint64) (bool, error) {
	h, _, ok, err := sc.header(sc.at)
	return ok && h.sequence == sequence, err
}

// read returns n bytes at an offset inside the segment.
func (sc *scanner) read(at, n int64) ([]byte, error) {
	if at < sc.bufAt || at+n > sc.bufAt+int64(len(sc.buf)) {
		want := min(max(n, scanBytes), sc.segment.size-at)
		if int64(cap(sc.buf)) < want {
			sc.buf = make([]byte, want)
		}
		sc.buf, sc.bufAt = sc.buf[:want], at
		if _, err := sc.segment.file.ReadAt(sc.buf, at); err != nil {
			sc.buf = sc.buf[:0]
			return nil, errors.Wrapf(err, "raft log: read %s at %d", sc.segment.name, at)
		}
	}
	return sc.buf[at-sc.bufAt:][:n], nil
}
