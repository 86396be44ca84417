package feed

import (
	"bytes"
	"math"
	"time"
)

const (
	// unknown is later than every timestamp.
	unknown = math.MaxUint64

	// partBytes is the memory of a part apart from its bounds.
	partBytes = 400
)

// part is the stored keys in [from, to) of one watch.
type part struct {
	watch    *Watch
	from, to []byte

	serial uint64 // guarded by Notes.mu
	notes  noted  // guarded by Notes.mu

	progress // only the watch's task uses it
}

// progress is how far a part has come.
type progress struct {
	region uint64 // that had all its keys last, or 0

	mark     uint64 // 0: the store chooses it
	contents bool   // the client has asked for them, and does not have all yet
	pass     pass

	notedAfter uint64    // the notes have every change after this time
	fellBehind uint64    // the first value of notedAfter that the mark has not reached
	waitsSince time.Time // for the resolved time to reach notedAfter
	scanned    bool      // the last pass was a scan

	closed   uint64    // the latest closed time that was seen
	closedAt time.Time // when it was seen first
}

// pass sends the changes of a part from its mark to a later time. The zero value is no pass.
type pass struct {
	upTo  uint64
	scans bool

	next  []byte // the first key whose changes have not all been sent
	after uint64 // if not 0, the time up to which those of that key have been sent
}

func (p *part) size() int64 { return int64(partBytes + len(p.from) + len(p.to)) }

func (p *part) has(key []byte) bool { return bytes.Compare(key, p.from) >= 0 && before(key, p.to) }

// needsScan reports whether the notes cannot serve the part's current or next pass.
func (p *part) needsScan() bool {
	if p.pass.upTo != 0 {
		return p.pass.scans
	}
	return p.contents || p.mark < p.notedAfter
}

// restartNotes records that notes are missing. A pass of versions continues as a scan.
func (p *part) restartNotes(now time.Time) {
	if p.mark >= p.notedAfter {
		p.fellBehind, p.waitsSince = unknown, now
	}
	if p.notedAfter = unknown; !p.watch.Raw {
		p.pass.scans = true
	} else if !p.pass.scans {
		p.pass = pass{}
	}
}

// finishPass raises the mark.
func (p *part) finishPass() {
	p.mark, p.scanned, p.contents, p.pass = p.pass.upTo, p.pass.scans, false, pass{}
}

// halves returns the parts before and from a key, without notes. A pass continues in both.
func (p *part) halves(key []byte) (left, right *part) {
	left = &part{watch: p.watch, from: p.from, to: key, progress: p.progress}
	right = &part{watch: p.watch, from: key, to: p.to, progress: p.progress}
	switch {
	case p.pass.upTo == 0:
	case before(p.pass.next, key):
		right.pass.next, right.pass.after = key, 0
	default:
		left.finishPass()
	}
	return left, right
}
