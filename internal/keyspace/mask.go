package keyspace

import (
	"bytes"
	"slices"
	"sort"
)

// Mask hides the keys that one caller may not read. A nil Mask hides nothing.
//
// A region's bound is usually a whole key. The catalog divides all keys into ranges: those of the
// keyspaces, and those between them. A range is hidden if the caller may not read it. Its own bounds
// are public, and every bound strictly within it is secret.
//
// Leaving secret bounds out of a response is not enough. If two keys of a hidden range got different
// responses, the caller could find the bound between them by bisection. So a server also widens the
// keys of a request, before it looks at any region.
//
// All methods take and return bounds of regions, unless they say otherwise. An empty end is
// unbounded.
type Mask struct {
	x   *Index
	who Caller
}

// noGrants stands for a catalog that is not known yet.
var noGrants = NewIndex(&Catalog{Access: Access{Enabled: true}})

// Mask returns nil if the caller may read all keys. A nil Index hides all keys from users.
func (x *Index) Mask(who Caller) *Mask {
	if x == nil {
		x = noGrants
	}
	if (who.Privileged || !x.Access.Enabled) && !x.Revokes(who) || x.MayBackUp(who) {
		return nil
	}
	return &Mask{x, who}
}

// hides is also true for the unused parts of the ranges of API V2. They have the bounds of dropped
// keyspaces, and of those that a newer catalog knows.
func (m *Mask) hides(span int) bool {
	p := m.x.spans[span].place
	return p.Mode != 0 && p.Keyspace == nil || !m.x.Allows(m.who, p.Keyspace, Read)
}

// Equal reports whether two masks hide the same ranges.
func (m *Mask) Equal(other *Mask) bool {
	if m == nil || other == nil {
		return m == other
	}
	return *m == *other || slices.EqualFunc(m.hiddenBounds(), other.hiddenBounds(), bytes.Equal)
}

func (m *Mask) hiddenBounds() (bounds [][]byte) {
	for span := range m.x.spans {
		if start, end := m.x.boundsOf(span); m.hides(span) {
			bounds = append(bounds, start, end)
		}
	}
	return bounds
}

// HidesKey reports whether the caller may not read a key, which has the form that clients send.
func (m *Mask) HidesKey(key []byte) bool { return m != nil && m.hides(m.x.spanOf(key)) }

// Hidden returns the hidden range that contains a bound, if there is one.
func (m *Mask) Hidden(bound []byte) (start, end []byte, found bool) {
	if m == nil {
		return nil, nil, false
	}
	span := m.x.spanOfBound(bound)
	if !m.hides(span) {
		return nil, nil, false
	}
	start, end = m.x.boundsOf(span)
	return start, end, true
}

// HiddenBefore returns the start of the hidden range that ends at a bound, if there is one.
func (m *Mask) HiddenBefore(bound []byte) (start []byte, found bool) {
	if m == nil {
		return nil, false
	}
	span := m.x.spanOfBound(bound)
	if span == 0 || !bytes.Equal(m.x.spans[span].bound, bound) || !m.hides(span-1) {
		return nil, false
	}
	return m.x.spans[span-1].bound, true
}

// around returns the bounds of the hidden range around a secret bound, and any other bound twice.
func (m *Mask) around(bound []byte) (below, above []byte, secret bool) {
	if start, end, found := m.Hidden(bound); found && !bytes.Equal(start, bound) {
		return start, end, true
	}
	return bound, bound, false
}

// IsSecret reports whether a bound lies strictly within a hidden range.
func (m *Mask) IsSecret(bound []byte) bool {
	_, _, secret := m.around(bound)
	return secret
}

// Widen moves secret bounds outwards, to the bounds of their hidden ranges. The result is for
// queries and for display. A client must not route by it, because a store ends a scan at the true
// bound without saying so.
func (m *Mask) Widen(start, end []byte) (_, _ []byte) {
	start, _, _ = m.around(start)
	_, end, _ = m.around(end)
	return start, end
}

// Narrow moves secret bounds inwards, and reports whether any keys are left. A client may route by
// the result.
func (m *Mask) Narrow(start, end []byte) (_, _ []byte, left bool) {
	_, start, secretStart := m.around(start)
	end, _, secretEnd := m.around(end)
	if secretStart && len(start) == 0 || secretEnd && len(end) == 0 { // the range is the last or the first
		return nil, nil, false
	}
	return start, end, len(end) == 0 || bytes.Compare(start, end) < 0
}

func (x *Index) spanOfBound(bound []byte) int {
	return sort.Search(len(x.spans), func(i int) bool { return bytes.Compare(x.spans[i].bound, bound) > 0 }) - 1
}

func (x *Index) boundsOf(span int) (start, end []byte) {
	if span+1 < len(x.spans) {
		end = x.spans[span+1].bound
	}
	return x.spans[span].bound, end
}
