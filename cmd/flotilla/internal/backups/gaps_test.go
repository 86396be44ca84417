package backups

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
)

func TestGapsInAndBetweenChains(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	periods := func(bounds ...int64) (all []backup.Period) {
		for ; len(bounds) > 0; bounds = bounds[2:] {
			all = append(all, backup.Period{From: at(bounds[0]), To: at(bounds[1]), FromTimestamp: uint64(10 * bounds[0]), ToTimestamp: uint64(10 * bounds[1])})
		}
		return all
	}
	c, chain := coverage{}, backup.Info{Chain: true}
	require.Equal(t, []gap{{at(2), at(3)}}, c.add(chain, periods(1, 2, 3, 9)))
	require.Empty(t, c.add(chain, periods(4, 5, 6, 7)), "the earlier chain has these times")
	require.Empty(t, c.add(backup.Info{}, periods(10, 10)))
	require.Empty(t, c.add(backup.Info{Chain: true, Keyspace: "other"}, periods(11, 20)))
	require.Equal(t, []gap{{at(9), at(12)}}, c.add(chain, periods(12, 13)))
}
