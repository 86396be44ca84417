package traffic

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSumsCountEachWriteOnce(t *testing.T) {
	var m Meter
	var s Sums
	m.Applied(1, 100)
	require.Nil(t, s.Advance(m.Counts(), 7, false), "a follower has only applied writes")

	m.Applied(1, 30)
	m.Read(2, 50)
	m.Served(Get, 2)
	m.Served(Scan, 1)
	m.Served(Prewrite, 4)
	m.Served(Commit, 4)
	r := s.Advance(m.Counts(), 7, true)
	require.Equal(t, []uint64{7, 3, 8, 50, 30}, []uint64{r.Id, r.Reads, r.Writes, r.ReadBytes, r.WrittenBytes})
	require.Nil(t, s.Advance(m.Counts(), 7, true), "an idle region")
}
