package sim

import (
	"math"
	"sort"

	"github.com/pkg/errors"
)

// Register is the history of one register, from outside: what was asked, when,
// and what came back. Err reports whether one order of all operations explains it
// that keeps to real time. All written values are distinct; 0 is what the
// register begins with.
//
// With distinct values this can be decided in n log n steps (Gibbons and Korach,
// Testing Shared Memories, 1997). A write and the reads of its value must stand
// together in any order; their zone is the time from the first end among them to
// the last begin, if that is later, and then nothing else may have a zone that
// overlaps: it is forward. Otherwise there is a moment, anywhere in the zone, at
// which all of them may stand, and it is only wrong if a forward zone covers all
// of it.
type Register struct {
	clock  uint64
	groups map[uint64]*zone // by value
	values []uint64         // in the order of their first begin
	err    error
}

// zone is a write and its reads.
type zone struct {
	value     uint64
	began     uint64 // the write
	firstEnd  uint64 // of any of them
	lastBegin uint64
	refused   bool
	read      bool
}

const never = math.MaxUint64

// NewRegister has not been touched.
func NewRegister() *Register {
	r := &Register{groups: map[uint64]*zone{}}
	r.groups[0] = &zone{}
	r.values = append(r.values, 0)
	return r
}

// Begin is the moment at which an operation is asked for.
func (r *Register) Begin() uint64 {
	r.clock++
	return r.clock
}

// Write notes that a write has begun. Until Wrote or Refused nobody knows of it.
func (r *Register) Write(value uint64) {
	began := r.Begin()
	r.groups[value] = &zone{value: value, began: began, firstEnd: never, lastBegin: began}
	r.values = append(r.values, value)
}

// Wrote notes that a write is done.
func (r *Register) Wrote(value uint64) { r.end(r.groups[value]) }

// Refused notes that a write will never be.
func (r *Register) Refused(value uint64) { r.groups[value].refused = true }

// Read notes what a read has shown that began at a moment.
func (r *Register) Read(value, began uint64) {
	z := r.groups[value]
	if z == nil {
		r.breach("%d was read, which nobody has written", value)
		return
	}
	z.read = true
	z.lastBegin = max(z.lastBegin, began)
	r.end(z)
}

func (r *Register) end(z *zone) {
	r.clock++
	z.firstEnd = min(z.firstEnd, r.clock)
}

func (r *Register) breach(format string, args ...any) {
	if r.err == nil {
		r.err = errors.Errorf(format, args...)
	}
}

// Err says what in the history nothing explains, nil if something explains it all.
func (r *Register) Err() error {
	var forward, backward []*zone
	for _, value := range r.values {
		z := r.groups[value]
		switch {
		case z.refused && z.read:
			r.breach("write %d was refused, and its value was read", z.value)
		case z.refused, z.firstEnd == never:
			// Without effect, or perhaps so: it stands at the end, where nobody sees it.
		case z.firstEnd < z.lastBegin:
			forward = append(forward, z)
		default:
			backward = append(backward, z)
		}
	}
	sort.Slice(forward, func(i, k int) bool { return forward[i].firstEnd < forward[k].firstEnd })
	for i := 1; i < len(forward); i++ {
		if before, z := forward[i-1], forward[i]; z.firstEnd < before.lastBegin {
			r.breach("the values %d and %d were both there before one was read again", before.value, z.value)
		}
	}
	for _, z := range backward {
		i := sort.Search(len(forward), func(i int) bool { return forward[i].firstEnd >= z.lastBegin })
		if i > 0 && z.firstEnd < forward[i-1].lastBegin {
			r.breach("value %d was there while %d was, which was read before and after", z.value, forward[i-1].value)
		}
	}
	return r.err
}
