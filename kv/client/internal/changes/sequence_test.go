package changes

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

// The model of package watch tests the sequence as a whole.

// divided returns a sequence of [b, y), of which store 1 serves the keys below m, and store 2 the others.
func divided(o Options) *Sequence {
	o.Start, o.End = []byte("b"), []byte("y")
	s, first := New(o), func(*feedpb.Range) uint64 { return 1 }
	s.Assign(o.Start, []byte("m"), 1, first)
	s.Assign([]byte("m"), o.End, 2, first)
	return s
}

func responseOf(start, end string, slice *feedpb.Slice) *feedpb.WatchResponse {
	slice.Start, slice.End = []byte(start), []byte(end)
	return &feedpb.WatchResponse{Slices: []*feedpb.Slice{slice}}
}

func TestKeysThatWereNotRequestedBreakTheStream(t *testing.T) {
	for _, bad := range [][3]string{{"a", "c", "b"}, {"b", "", "b"}, {"b", "z", "b"}, {"b", "n", "b"}, {"d", "c", "c"}, {"c", "d", "b"}, {"c", "d", "d"}} {
		slice := &feedpb.Slice{After: 1, UpTo: 5, Changes: []*feedpb.Change{{Key: []byte(bad[2]), Commit: 3}}}
		events, err := divided(Options{After: 1}).Apply(1, responseOf(bad[0], bad[1], slice))
		require.ErrorIs(t, err, errNotAsked, "%q", bad)
		require.Empty(t, events)
	}
}

func TestTheBufferIsBoundedWhileAStoreLags(t *testing.T) {
	const limit = 100 * overhead
	s := divided(Options{After: 1, Transactions: true, BufferBytes: limit})
	for commit := uint64(2); commit < 1000; commit++ {
		slice := &feedpb.Slice{After: commit - 1, UpTo: commit, Changes: []*feedpb.Change{{Key: []byte("c"), Commit: commit}}}
		_, err := s.Apply(1, responseOf("b", "m", slice))
		require.NoError(t, err)
		require.LessOrEqual(t, len(s.buffer.entries), limit/overhead)
	}
}

func TestPartsJoinAgain(t *testing.T) {
	s := divided(Options{After: 1})
	for i := range uint64(100) {
		r := responseOf(fmt.Sprint("c", i), fmt.Sprint("c", i, "!"), &feedpb.Slice{After: i + 1, UpTo: i + 2})
		r.Resolved, r.Requests = i+2, 1
		_, err := s.Apply(1, r)
		require.NoError(t, err)
	}
	require.Len(t, s.parts, 2)
}

func TestResetsAroundAChosenStart(t *testing.T) {
	s := divided(Options{})
	_, err := s.Apply(1, responseOf("b", "m", &feedpb.Slice{After: 3, UpTo: 4, IsReset: true, DeletedAt: 9}))
	require.NoError(t, err)
	events, err := s.Apply(2, responseOf("m", "y", &feedpb.Slice{After: 5, UpTo: 5}))
	require.NoError(t, err)
	require.Equal(t, []Event{{Kind: Resolved, Resolved: 9}}, events, "the start is after the deletion whose reset was dropped")
	_, err = s.Apply(2, responseOf("m", "y", &feedpb.Slice{After: 5, UpTo: 12, IsReset: true, DeletedAt: 11}))
	require.ErrorIs(t, err, errEarlyReset)
}

// BenchmarkMark applies a response without changes to 10,000 regions whose leaders alternate.
func BenchmarkMark(b *testing.B) {
	key := func(i int) []byte { return fmt.Appendf(nil, "%05d", i) }
	s := New(Options{Start: key(0), End: key(10000), After: 1})
	for i := range 10000 {
		s.Assign(key(i), key(i+1), uint64(i%3+1), func(*feedpb.Range) uint64 { return 1 })
	}
	for i := uint64(2); b.Loop(); i++ {
		_, err := s.Apply(i%3+1, &feedpb.WatchResponse{Resolved: i, Requests: 1})
		require.NoError(b, err)
	}
}
