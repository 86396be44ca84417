package request_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// late is a backend that answers a write when the test says so.
type late struct {
	backend.Backend
	done func(error)
}

func (l *late) Submit(_ region.Ref, _ *backend.Write, done func(error)) { l.done = done }

type guard struct{ released int }

func (g *guard) Release() { g.released++ }

func TestGuardIsHeldUntilTheOutcomeIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, leaves := range []bool{false, true} {
			b, g := new(late), new(guard)
			ctx, cancel := context.WithCancel(t.Context())
			answered := make(chan error, 1)
			go func() { answered <- request.Write(ctx, b, env.Real(), region.Ref{Region: 7}, new(backend.Write), g) }()
			synctest.Wait()
			require.Zero(t, g.released)
			if leaves {
				cancel()
				var open *region.Undetermined
				require.ErrorAs(t, <-answered, &open)
				require.EqualValues(t, 7, open.Region)
				require.Zero(t, g.released, "the write may still be applied")
			}
			refused := errors.New("refused")
			b.done(refused)
			require.Equal(t, 1, g.released)
			if !leaves {
				require.Equal(t, refused, <-answered)
			}
			cancel()
		}
	})
}

func TestNothingIsWrittenForACallerWhoHasGone(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	b, g := new(late), new(guard)
	err := request.Write(ctx, b, env.Real(), region.Ref{}, new(backend.Write), g)
	require.Equal(t, context.Canceled, err)
	require.Nil(t, b.done)
	require.Equal(t, 1, g.released)
}

func TestClip(t *testing.T) {
	middle, whole := &metapb.Region{StartKey: []byte("c"), EndKey: []byte("m")}, new(metapb.Region)
	for _, c := range []struct {
		region                 *metapb.Region
		lower, upper, from, to string
		empty                  bool
	}{
		{middle, "", "", "c", "m", false},
		{middle, "a", "z", "c", "m", false},
		{middle, "d", "e", "d", "e", false},
		{middle, "e", "d", "", "", true},
		{middle, "d", "d", "", "", true},
		{middle, "m", "", "", "", true},
		{middle, "", "c", "", "", true},
		{whole, "", "", "", "", false},
		{whole, "a", "", "a", "", false},
	} {
		from, to, empty := request.Clip(c.region, []byte(c.lower), []byte(c.upper))
		require.Equal(t, c.empty, empty, c)
		require.Equal(t, c.from, string(from), c)
		require.Equal(t, c.to, string(to), c)
		require.True(t, from == nil || len(from) > 0, "an open bound is nil")
		require.True(t, to == nil || len(to) > 0, "an open bound is nil")
	}
}

// room counts what answers hold.
type room struct{ limit, taken int }

func (r *room) Take(n int) error {
	if r.taken+n > r.limit {
		return errors.New("full")
	}
	r.taken += n
	return nil
}

func (r *room) Give(n int) { r.taken -= n }

func TestAnswersTakeRoomAndGiveItBack(t *testing.T) {
	r := &room{limit: 5 << 20}
	a, b := request.NewAnswer(8<<20, r), request.NewAnswer(8<<20, r)
	large, small := make([]byte, 3<<20), []byte("small")
	require.NoError(t, a.Add(small, large))
	require.ErrorContains(t, b.Add(nil, large), "full")
	require.ErrorContains(t, request.CheckRoom(r, large), "full")
	require.NoError(t, request.CheckRoom(r, small), "a small answer is always made")
	b.Done()
	a.Done()
	require.NoError(t, request.CheckRoom(r, large))
	require.Zero(t, r.taken)

	var tooLarge *request.TooLarge
	c := request.NewAnswer(8, nil)
	require.NoError(t, c.Add(small, nil))
	require.ErrorAs(t, c.Add(small, nil), &tooLarge)
	require.Equal(t, request.TooLarge{Rows: 2, Limit: 8}, *tooLarge)
}

type sizedRoom struct{ room }

func (r *sizedRoom) Size() int { return r.limit }

func TestOneAnswerMayBeLargerThanTheRoom(t *testing.T) {
	r, value := &sizedRoom{room{limit: 8 << 20}}, make([]byte, 3<<19)
	a, b := request.NewAnswer(100<<20, r), request.NewAnswer(100<<20, r)
	for range 20 {
		require.NoError(t, a.Add(nil, value))
	}
	require.NoError(t, b.Add(nil, value), "a quarter is left for others")
	require.ErrorContains(t, b.Add(nil, value), "full")
	b.Done()

	r.taken += 20 << 20 // an earlier answer turns out to be still unsent
	require.ErrorContains(t, a.Add(nil, value), "full")
	a.Done()
	require.Equal(t, 20<<20, r.taken)
}

func TestSlicesOfASlabAreApart(t *testing.T) {
	var s request.Slab
	a := s.Copy([]byte("aaa"))
	b := s.Copy([]byte("bb"))
	require.Equal(t, "aaab", string(append(a, 'b')), "appending copies")
	require.Equal(t, "bb", string(b))
	require.NotNil(t, s.Copy(nil))
	require.Len(t, s.Take(1<<20), 1<<20)
}
