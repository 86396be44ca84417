package transferwire

import (
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
)

// Stores and schedulers of different releases exchange these bytes.
func TestFieldsArePinned(t *testing.T) {
	const limits = `{"send":{"at_once":1,"bytes_per_second":2},"receive":{"at_once":3,"bytes_per_second":4}}`
	l := Limits{Limit{1, 2}, Limit{3, 4}}
	stats := new(pdpb.StoreStats)
	AddOwnLimits(stats, l)
	require.Equal(t, "\xf2\xbb\x18\x58"+limits, string(stats.XXX_unrecognized))

	report := Report{Store: 5, Limits: l, ReceiveRate: 6, Work: []Work{{Sending, 7, 8, 9, 10, 11, 12, true, "why"}}}
	req := Request(report)
	require.Equal(t, "\xfa\xbb\x18\xf1\x01"+`{"store":5,"limits":`+limits+`,"receive_rate":6,"work":[{"kind":"sending","region":7,`+
		`"store":8,"index":9,"bytes":10,"total":11,"rate":12,"busy":true,"why":"why"}]}`, string(req.XXX_unrecognized))
	read, found := ReportOf(req)
	require.True(t, found)
	require.Equal(t, report, read)

	stored := StoredIn([]byte(`{"changes":{"transfer_limits":{"0":{"send":{"at_once":0}},"5":{"receive":{"bytes_per_second":9}}}}}`))
	require.Equal(t, Limits{Limit{0, 2}, Limit{3, 9}}, stored.Of(5).Apply(l))
}

func TestAReportIsCutToItsLimits(t *testing.T) {
	work := make([]Work, MaxWork+1)
	work[0] = Work{Bytes: -1, Total: 1 << 62, Why: strings.Repeat("x", 1000)}
	r, found := ReportOf(Request(Report{Work: work}))
	require.True(t, found)
	require.Len(t, r.Work, MaxWork)
	require.Equal(t, Work{Total: 1 << 40, Why: strings.Repeat("x", MaxWhyBytes)}, r.Work[0])

	_, found = ReportOf(Request(Report{Work: []Work{{Why: strings.Repeat("x", maxReportBytes)}}}))
	require.False(t, found)
}
