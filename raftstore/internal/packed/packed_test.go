package packed

import (
	"errors"
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type inner struct {
	flag bool
	text string
}

type sample struct {
	small   int8
	numbers [200]uint64
	ratio   float64
	nested  [2]inner
	pointer *int
	slice   []int
	empty   []int
	table   map[string]int
	value   any
	err     error
	call    func() int
	last    bool
}

func newSample(n int) *sample {
	s := &sample{
		small: -1, ratio: -0.5, nested: [2]inner{1: {true, strings.Repeat("t", n)}}, pointer: new(n), slice: append(make([]int, 0, 9), n),
		empty: []int{}, table: map[string]int{"n": n}, value: inner{text: strings.Repeat("v", n)}, err: errors.New("failed"), last: true,
	}
	s.numbers[150], s.numbers[199] = uint64(n), math.MaxUint64
	return s
}

func TestValuesSurvivePackingAndGarbageCollection(t *testing.T) {
	p := For[sample]()
	var all []Value[sample]
	for n := range 1000 {
		s := newSample(n)
		s.call = func() int { return n }
		all = append(all, p.Pack(s))
	}
	runtime.GC()
	var others []*sample // take the memory that a missed pointer has freed
	for n := range 1000 {
		others = append(others, newSample(n+1))
	}
	for n, packed := range all {
		s := p.Unpack(packed)
		require.Equal(t, n, s.call())
		s.call = nil
		require.Equal(t, newSample(n), s)
		require.Equal(t, 9, cap(s.slice))
		require.Less(t, len(packed.words), 100)
	}
	runtime.KeepAlive(others)
	require.Equal(t, new(sample), p.Unpack(p.Pack(new(sample))))
}

func TestATypeWithoutPointersIsRejected(t *testing.T) {
	require.Panics(t, func() { For[struct{ bytes [9]byte }]() })
}
