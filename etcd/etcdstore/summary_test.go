package etcdstore

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// randomKey returns one of a few keys, which are often prefixes of each other.
func randomKey(r *rand.Rand, longest int) string {
	key := make([]byte, 1+r.IntN(longest))
	for i := range key {
		key[i] = "\x00ak\xff"[r.IntN(4)]
	}
	return string(key)
}

// randomRange returns a single key, a range, or a range without an end.
func randomRange(r *rand.Rand, newKey func() string) (key, end string) {
	key, end = newKey(), newKey()
	switch {
	case r.IntN(3) > 0:
		return key, key + "\x00"
	case end <= key:
		return key, ""
	}
	return key, end
}

func inRange(k, key, end string) bool { return k >= key && (end == "" || k < end) }

func TestMergedSummaryOmitsNoChange(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		padding := strings.Repeat("p", r.IntN(2)*(maxSummaryKey-2))
		newKey := func() string { return padding + randomKey(r, 4) }
		s, limit, changed := new(summary), 1+r.IntN(60), map[string]int64{}

		for range 10 {
			b := summaryBuilder{}
			b.addItems(s.items)
			for range r.IntN(30) {
				key := newKey()
				b.add([]byte(key), s.to)
				changed[key] = s.to
				s.to++
			}
			s.items = b.items(limit)
			require.LessOrEqual(t, len(s.items), limit, "seed %d", seed)
			require.Equal(t, s, decodeSummary(s.encode()), "seed %d", seed)

			for range 30 {
				key, end := randomRange(r, newKey)
				last := int64(-1)
				for k, revision := range changed {
					if inRange(k, key, end) {
						last = max(last, revision)
					}
				}

				require.False(t, s.Unchanged(key, end, last), "seed %d", seed)
				if len(changed) <= limit && padding == "" {
					require.True(t, s.Unchanged(key, end, last+1), "seed %d", seed)
				}
			}
		}
	}
}

// A client resumes from the revision after its last event, so the summary must stay exact for it.
func TestQuietKeysStayExactBesideBusyOnes(t *testing.T) {
	const compactions, writes = 100, 500
	r := rand.New(rand.NewPCG(1, 0))
	s, b := new(summary), summaryBuilder{}
	write := func(format string, args ...any) {
		b.add(fmt.Appendf(nil, format, args...), s.to)
		s.to++
	}

	keys := []string{"/registry/leases/kube-system/standby", "/registry/endpoints/default/kubernetes", "leader"}
	for i := range 300 {
		keys = append(keys, fmt.Sprint("/config/of/an/application/with/long/names/", i))
	}
	prefixes := []string{"/registry/podtemplates/", "/registry/pods/kube-system/", "/registry/pods/team-7-quiet/", "service/"}
	resumes := map[[2]string]int64{{"/registry/policies/", "/registry/policies0"}: 0}

	for i := range compactions {
		for range writes {
			write("/registry/events/team-%d/pod-%x.%x", r.IntN(50), r.Uint32(), s.to)
			write("/registry/pods/team-%d/pod-%x", r.IntN(50), r.Uint32())
			write("/registry/leases/kube-node-lease/node-%d", r.IntN(5000))
			write("queue/%020d", s.to)
		}

		if i == compactions/10 {
			for _, key := range keys {
				write("%s", key)
				resumes[[2]string{key, key + "\x00"}] = s.to
			}
			for _, prefix := range prefixes {
				for range maxUnmergedItems / 3 {
					write("%s%x", prefix, r.Uint32())
				}
				resumes[[2]string{prefix, prefix + "\xff"}] = s.to
			}
			require.Less(t, len(b), maxUnmergedItems)
		}

		s.items = b.items(maxSummaryItems)
		clear(b)
		b.addItems(s.items)
	}

	require.Less(t, len(s.encode()), 32<<10)
	for keys, since := range resumes {
		require.True(t, s.Unchanged(keys[0], keys[1], since), keys[0])
		require.False(t, s.Unchanged(keys[0], keys[1], since-1), keys[0])
	}
}

func sampleSummary() *summary {
	return &summary{from: 5, to: 9, items: []summaryItem{{keySet{"a/", true}, 6}, {keySet{"a/b", false}, 8}}}
}

func TestFormatOfSummaries(t *testing.T) {
	const stored = "\x01\x0a\x12\x04" + "\x02\x02\x00\x04a/" + "\x06\x00\x04\x02b"
	require.Equal(t, stored, string(sampleSummary().encode()))

	for length := range len(stored) {
		require.Nil(t, decodeSummary([]byte(stored[:length])), "a part of a summary would omit changes")
	}
}
