//go:build keyspaces

package txnsuite

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tikv/client-go/v2/tikv"
)

// foreignKeyspaces takes the permission for two keyspaces away, after they were split at secret keys.
// client-go must still visit all regions to collect garbage, without learning those keys. The
// keyspaces remain for the later subtests.
func (s *sharing) foreignKeyspaces(t *testing.T) {
	const secret, prefix, parts = "S3CR", "foreign/", 6
	ctx := within(t, 3*time.Minute)

	s.order(t, "create", "foreign1", "kind", "transactional")
	s.order(t, "create", "foreign2", "prefix", prefix)
	connect := map[string]func() txnKeys{
		"foreign1": func() txnKeys { return txnKeys{suite: open(t, s.in("foreign1"))} },
		"foreign2": func() txnKeys { return txnKeys{open(t, s.settings), prefix} },
	}

	var rows []string
	for i := range parts {
		rows = append(rows, fmt.Sprint(secret, i, "=value"))
	}
	owners, regions := map[string]txnKeys{}, map[string][]uint64{}
	for name := range connect {
		s.order(t, "grant", name, "right", "write")
		owners[name] = connect[name]()
		regions[name] = fillAndSplit(t, owners[name], secret, parts)
		s.order(t, "revoke", name)
	}

	// The former owner has cached the true regions, and the other client has not.
	collectors := []txnKeys{s.transactional["volume"], owners["foreign2"]}
	collect := func() {
		for _, c := range collectors {
			_, err := c.GC(ctx, c.now(t))
			check(t, err)
		}
	}
	collect()
	for name := range connect {
		var merging sync.WaitGroup
		merging.Go(func() {
			// The test cannot look at these regions any more, and the merge may not be possible yet.
			for err := errNotNow; errors.Is(err, errNotNow) && ctx.Err() == nil; {
				err = s.change("merge", regions[name][1], regions[name][2])
			}
		})
		collect()
		merging.Wait()
	}
	collect()

	all, err := connect["foreign2"]().GetRegionCache().LoadRegionsInKeyRange(tikv.NewBackoffer(ctx, 20_000), nil, []byte("\xff"))
	check(t, err)
	for _, r := range all {
		if bytes.Contains(r.StartKey(), []byte(secret)) {
			t.Errorf("the client knows the bound %q", r.StartKey())
		}
	}

	// A client that was rejected must find all regions once it has the permission.
	for name := range connect {
		clients := []txnKeys{owners[name], connect[name]()}
		for _, c := range clients {
			for _, key := range []string{secret + "1", secret + "5", "A"} {
				_, err := c.get(ctx, key)
				wantError(t, err, "permission denied")
			}
		}

		s.order(t, "grant", name, "right", "read")
		for _, c := range clients {
			if got, err := c.scan(ctx, "", "Z", false); err != nil || !slices.Equal(got, rows) {
				t.Errorf("scan of %s: error %v, rows %q, want %q", name, err, got, rows)
			}
		}
		s.order(t, "revoke", name)
	}
}

// fillAndSplit writes numbered keys, and returns the ids of the regions that it has begun at them.
func fillAndSplit(t *testing.T, c txnKeys, stem string, count int) (ids []uint64) {
	ctx := within(t, time.Minute)
	for i := range count {
		check(t, c.write(ctx, map[string]string{fmt.Sprint(stem, i): "value"}))
		check(t, c.splitAt(ctx, fmt.Sprint(stem, i)))
	}

	waitFor(t, "the scheduler knows the regions", func() bool {
		ids = nil
		for i := range count {
			id, err := c.regionOf(ctx, fmt.Sprint(stem, i))
			if check(t, err); id == 0 || slices.Contains(ids, id) {
				return false
			}
			ids = append(ids, id)
		}
		return true
	})
	return ids
}
