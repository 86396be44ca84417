package inspector

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestGatewaysAreListedUntilTheyAreLongSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTerm(t)
		x.keepReporting(1, &request{FromGateway: "b:1"}, &request{FromStore: 1})
		x.keepReporting(20, &request{FromGateway: "a:1", Stores: []uint64{3}})

		list := x.Gateways().Gateways
		require.Len(t, list, 2)
		require.Equal(t, []admin.Subject{{Kind: admin.SubjectStore, ID: "3"}}, list[0].Unreachable)
		require.False(t, list[0].Silent)
		require.True(t, list[1].Silent)

		for i := range maxLinkReports {
			require.NoError(t, x.ReportLinks(&request{FromGateway: fmt.Sprint("c:", i)}))
		}
		require.Len(t, x.Gateways().Gateways, maxLinkReports)

		x.pass(int(gatewayForgottenAfter.Seconds()) + 1)
		x.keepReporting(1, &request{FromGateway: "d:1"})
		require.Len(t, x.Gateways().Gateways, 1)
	})
}
