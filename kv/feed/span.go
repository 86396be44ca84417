package feed

import (
	"bytes"
	"math"
	"time"
)

const (
	// infinity is later than every timestamp.
	infinity = math.MaxUint64

	// spanBytes is the memory of a span apart from its bounds.
	spanBytes = 400
)

// span is the stored keys in [from, to) of one watch. An empty to is the end of all keys. Spans are
// split and merged to follow the store's regions, but their progress and changes belong to the
// keys, so neither that nor an election causes a scan.
type span struct {
	watch    *Watch
	from, to []byte

	// ChangeBuffer.mu guards these.
	id    uint64
	queue queue

	progress // only the watch's goroutine uses it
}

// progress is how far a span has come. Between passes, a span is in one of three states:
//
//	starting     bufferStart is infinity                     Watch.setBufferStart gets a timestamp
//	catching up  checkpoint < bufferStart, or needsContents  the next pass scans
//	live         otherwise                                   the next pass reads the buffer
//
// It returns to the first whenever the watch finds its queue inactive. At all times, catchUpTarget
// is at most bufferStart, and the checkpoint is at most the upTo of a pass.
type progress struct {
	// region is the last region that was seen to contain the whole span, or 0.
	region uint64

	// hidden means that the span lies in a range of Watcher.Hidden. Its region then is any replica,
	// which only supplies a closed time.
	hidden bool

	// checkpoint is the time up to which all changes have been sent, or are in the response that
	// precedes all further ones. It begins as the client's Range.After. With 0, the store chooses
	// it.
	checkpoint uint64

	// clientMark is the checkpoint with which the span began.
	clientMark uint64

	// needsContents is set if the client has asked for the keys' values at the checkpoint, until
	// the first pass has sent them all.
	needsContents bool

	pass        pass
	justScanned bool // the last pass was a scan

	// bufferStart is the time above which an active queue has missed no version.
	bufferStart uint64

	// catchUpTarget is the first bufferStart since the span was last live. A scan waits until it is
	// closed. Waiting for bufferStart would starve a span that keeps losing its queue, because that
	// time rises with each loss. Just after a restart it is lower: see Watch.setBufferStart.
	catchUpTarget uint64

	// waitingSince is when the span fell behind, or last scanned a page. See maxScanDelay.
	waitingSince time.Time

	// closed is the highest closed time that was seen, first at closedAt. See Watch.endIfStalled.
	closed   uint64
	closedAt time.Time

	// missingSince is the first of the steps in a row that have not found the span in its region.
	// It is zero if the last step has.
	missingSince time.Time
}

// pass sends a span's versions in (checkpoint, upTo], ordered by key and then by commit time. The
// zero value means that there is no pass. Between two pages, the client has:
//
//	the keys before nextKey  up to upTo
//	nextKey                  up to keySentUpTo, or up to the checkpoint if that is 0
//	the keys after nextKey   up to the checkpoint
//
// This position does not depend on the source, so a scan can finish what the buffer has begun.
type pass struct {
	upTo uint64
	scan bool // the source is the engine, not the buffer

	outageEnd uint64 // of the outage in which the checkpoint lies, or 0

	nextKey     []byte
	keySentUpTo uint64
}

// beforeEnd reports whether a key precedes the end of a range. An empty end follows all keys.
func beforeEnd(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

func (s *span) contains(key []byte) bool {
	return bytes.Compare(key, s.from) >= 0 && beforeEnd(key, s.to)
}

func (s *span) size() int64 { return int64(spanBytes + len(s.from) + len(s.to)) }

func (s *span) inPass() bool { return s.pass.upTo != 0 }

// needsScan reports whether the buffer cannot serve the span's current or next pass.
func (s *span) needsScan() bool {
	if s.inPass() {
		return s.pass.scan
	}
	return s.needsContents || s.checkpoint < s.bufferStart
}

// clearBufferStart records that the span's queue has missed changes.
func (s *span) clearBufferStart(now time.Time) {
	// A span that was behind already keeps its target, and does not begin to wait anew.
	if s.checkpoint >= s.bufferStart {
		s.catchUpTarget = infinity
		s.waitingSince = now
	}
	s.bufferStart = infinity

	// A pass of versions continues as a scan. Raw changes exist only in the buffer, so their pass
	// is abandoned. A scan that has begun always continues, or a slow client would never finish
	// one.
	if !s.watch.Raw {
		s.pass.scan = true
	} else if !s.pass.scan {
		s.pass = pass{}
	}
}

// finishPass raises the checkpoint to the end of the pass.
func (s *span) finishPass() {
	s.checkpoint = s.pass.upTo
	s.justScanned = s.pass.scan
	s.needsContents = false
	s.pass = pass{}
}

// splitAt returns the spans before and from a key, with the progress of their keys.
// ChangeBuffer.splitSpan gives them their queues.
func (s *span) splitAt(key []byte) (left, right *span) {
	left = &span{watch: s.watch, from: s.from, to: key, progress: s.progress}
	right = &span{watch: s.watch, from: key, to: s.to, progress: s.progress}
	if !s.inPass() {
		return left, right
	}

	if beforeEnd(s.pass.nextKey, key) {
		// The pass has not reached the right half yet.
		right.pass.nextKey, right.pass.keySentUpTo = key, 0
	} else {
		left.finishPass()
	}
	return left, right
}
