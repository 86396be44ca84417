package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func TestAMemberThatIsDownFailsTheCheck(t *testing.T) {
	s := &clusterStatus{ClusterID: 1, Healthy: true, Summary: "healthy: 3 stores up"}
	s.addMembers([]command.Member{{Name: "a", State: "up"}, {Name: "b", State: "joining"}, {Name: "c", State: "unknown"}})
	require.NoError(t, s.check(false))
	s.addMembers([]command.Member{{Name: "a", State: "up"}, {Name: "b", State: "down"}})
	require.EqualError(t, s.check(false), "cluster 1 is not well: 3 stores up; scheduler b is down")
}
