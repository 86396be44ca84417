package bulk

import (
	"encoding/binary"
	"errors"
	"iter"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// letters yields a row for each letter, always in the same buffer, and an error for "!". The letter
// "_" is the empty key.
func letters(text string, running *int) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		*running++
		defer func() { *running-- }()

		var key []byte
		for _, letter := range strings.Split(text, "") {
			if letter == "!" {
				yield(Row{}, errors.New("!"))
				return
			}
			key = append(key[:0], strings.Trim(letter, "_")...)
			if !yield(Row{Key: key}, nil) {
				return
			}
		}
	}
}

func TestJoin(t *testing.T) {
	show := func(r *Row) string {
		if r == nil {
			return "-"
		}
		return string(r.Key)
	}

	for _, c := range []struct{ left, right, want string }{
		{"", "", ""},
		{"ab", "", "a/- b/-"},
		{"", "ab", "-/a -/b"},
		{"adeg", "bcdfgh", "a/- -/b -/c d/d e/- -/f g/g -/h"},
		{"_b", "ab", "/- -/a b/b"},
		{"_a", "_", "/ a/-"},

		// After an error, no key may be reported as missing from the sequence that has failed.
		{"a!", "abc", "a/a !"},
		{"abc", "a!", "a/a !"},
		{"ac", "b!", "a/- -/b !"},
		{"", "a!", "-/a !"},
		{"a", "!", "!"},
		{"!", "!", "!"},
	} {
		want := strings.Fields(c.want)
		for limit := 1; limit <= len(want)+1; limit++ {
			got, running := []string{}, 0
			for m, err := range Join(letters(c.left, &running), letters(c.right, &running), CompareKeys) {
				if err != nil {
					got = append(got, err.Error())
				} else {
					got = append(got, show(m.Left)+"/"+show(m.Right))
				}
				if len(got) == limit {
					break
				}
			}
			require.Equal(t, want[:min(limit, len(want))], got, "%q and %q", c.left, c.right)
			require.Zero(t, running, "both sequences have ended")
		}
	}
}

func TestJoinAllocatesNothingForARow(t *testing.T) {
	multiples := func(step uint32) iter.Seq2[Row, error] {
		return func(yield func(Row, error) bool) {
			var key []byte
			for n := uint32(0); n < 10_000; n += step {
				key = binary.BigEndian.AppendUint32(key[:0], n)
				if !yield(Row{Key: key}, nil) {
					return
				}
			}
		}
	}
	require.Less(t, testing.AllocsPerRun(3, func() {
		for range Join(multiples(2), multiples(3), CompareKeys) {
		}
	}), 100.0)
}
