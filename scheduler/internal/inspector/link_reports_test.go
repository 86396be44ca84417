package inspector

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
)

type request = schedulerpb.ReportLinksRequest

// keepReporting sends the reports every second, and then returns the links of the findings.
func (x *term) keepReporting(seconds int, reports ...*request) (links []string) {
	for range seconds {
		for _, r := range reports {
			require.NoError(x.t, x.ReportLinks(r))
		}
		x.pass(1)
	}
	for _, f := range x.find("link-broken") {
		link, _, _ := strings.Cut(strings.ToLower(f.Text), ",")
		links = append(links, link)
	}
	return links
}

func TestReportedLinksAreFindingsUntilTheyExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTerm(t)
		x.cost.Store(int64(100 * time.Millisecond)) // regular inspections are rare
		x.pass(3)
		require.Equal(t, []string{"gateway [::1]:80 cannot reach store 3", "store 1 cannot reach scheduler b"}, x.keepReporting(7,
			&request{FromStore: 1, ClientPorts: []uint64{2, 2, 99}}, &request{FromGateway: "[::1]:80", Stores: []uint64{3, 99}}))

		require.Len(t, x.keepReporting(1, &request{FromStore: 1}), 1)
		require.Empty(t, x.keepReporting(4))
	})
}

func TestRestartOfASchedulerIsNoBrokenLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTerm(t)
		x.pass(3)
		up := x.peer.Swap(nil)
		for second := range 30 {
			if second == 26 { // the store notices it late
				x.peer.Store(up)
			}
			require.Empty(t, x.keepReporting(1, &request{FromStore: 1, ClientPorts: []uint64{2}}))
		}
	})
}

func TestSchedulerThatIsCutOffNeedsNoReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTerm(t)
		x.peer.Store(new(pdpb.GetMembersResponse))
		x.pass(7)
		require.Empty(t, x.find("scheduler-down"))

		for link, r := range map[string]*request{
			"scheduler a cannot reach scheduler b on its peer port": {FromScheduler: 1, PeerPorts: []uint64{2}},
			"scheduler b cannot reach scheduler a on its peer port": {FromScheduler: 2, PeerPorts: []uint64{1}},
		} {
			require.Equal(t, []string{link}, x.keepReporting(10, r))
			require.Empty(t, x.find("scheduler-down"))
			require.Contains(t, x.Findings(t.Context()).Summary, "scheduler b is down")
		}

		x.pass(15)
		require.Len(t, x.find("scheduler-down"), 1, "no link explains it any more")
	})
}

func TestReportsOfLinksAreCheckedAndLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTerm(t)
		for r, why := range map[*request]string{
			{}:                                 "exactly one sender",
			{FromStore: 1, FromGateway: "g:1"}: "exactly one sender",
			{FromStore: 9}:                     "not found",
			{FromScheduler: 9}:                 "not found",
			{FromGateway: "two words:1"}:       "not host:port",
			{FromStore: 1, Stores: make([]uint64, linkcheck.MaxTargets+1)}: "at most",
		} {
			require.ErrorContains(t, x.ReportLinks(r), why)
		}

		for i := range 2 * maxLinkReports {
			require.NoError(t, x.ReportLinks(&request{FromGateway: fmt.Sprint("g:", i), Stores: []uint64{1}}))
		}
		require.NoError(t, x.ReportLinks(&request{FromStore: 1, ClientPorts: []uint64{2}}))
		require.Len(t, x.reported.links(time.Now()), maxLinkReports+1)
	})
}
