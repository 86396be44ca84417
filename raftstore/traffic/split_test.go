package traffic_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/traffic"
)

var whole = &metapb.Region{Id: 1}

func reads(n int, of func(i int) traffic.Span) []traffic.Span {
	s := traffic.Samples{Rand: rand.New(rand.NewPCG(1, 2))}
	for i := range n {
		s.Add(of(i))
	}
	return s.Take()
}

func point(format string, i int) traffic.Span {
	k := fmt.Appendf(nil, format, i)
	return traffic.Span{First: k, Last: k}
}

func TestLoadIsPartedInTheMiddle(t *testing.T) {
	key := traffic.SplitKey(whole, reads(10_000, func(i int) traffic.Span { return point("k%04d", i%1000) }))
	var at int
	_, err := fmt.Sscanf(string(key), "k%d", &at)
	require.NoError(t, err)
	require.InDelta(t, 500, at, 200)

	// Nine reads of ten are of the last tenth: that is where to cut.
	key = traffic.SplitKey(whole, reads(10_000, func(i int) traffic.Span {
		if i%10 == 0 {
			return point("a%04d", i%1000)
		}
		return point("z%04d", i%997)
	}))
	require.Equal(t, "z", string(key[:1]))
}

func TestLoadThatCannotBePartedIsLeft(t *testing.T) {
	for name, of := range map[string]func(i int) traffic.Span{
		"one key":        func(int) traffic.Span { return point("k%d", 1) },
		"whole scans":    func(int) traffic.Span { return traffic.Span{First: []byte("a"), Last: []byte("z")} },
		"another region": func(i int) traffic.Span { return point("a%04d", i) },
	} {
		r := &metapb.Region{Id: 1, StartKey: []byte("k"), EndKey: []byte("l")}
		require.Nil(t, traffic.SplitKey(r, reads(1000, of)), name)
	}
	require.Nil(t, traffic.SplitKey(whole, reads(10, func(i int) traffic.Span { return point("k%d", i) })), "too few to tell")
}

func TestSamplesAreFewAndFair(t *testing.T) {
	s := traffic.Samples{Rand: rand.New(rand.NewPCG(3, 4))}
	late := 0
	for range 50 {
		for i := range 1000 {
			s.Add(point("%04d", i))
		}
		taken := s.Take()
		require.Len(t, taken, 64)
		for _, r := range taken {
			if string(r.First) >= "0500" {
				late++
			}
		}
	}
	require.InDelta(t, 50*32, late, 200, "early reads are as likely as late ones")
	require.Empty(t, s.Take())
}
