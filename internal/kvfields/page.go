package kvfields

import (
	"math"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// LimitPage adds a limit to the unknown fields of a raw or transactional scan. The store ends its
// response with the pair that brings the keys and values to that many bytes. In MvccGetByKey it
// limits the versions likewise.
func LimitPage(request []byte, bytes int) []byte {
	return appendNumber(request, pageField, uint64(bytes))
}

// PageLimit returns what LimitPage has added, or 0.
func PageLimit(request []byte) int {
	bytes, _, _ := unknown.Find(request, pageField)
	return int(min(bytes, math.MaxInt32))
}

// MarkFull adds to the unknown fields of a response that it has reached the limit. Without the
// mark, a response with fewer pairs than were asked for means that the region has no more.
func MarkFull(response []byte) []byte { return appendNumber(response, pageField, 1) }

// Full reports whether a response has the mark.
func Full(response []byte) bool { return PageLimit(response) != 0 }
