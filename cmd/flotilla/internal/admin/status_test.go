package admin

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/health/healthtest"
)

// The command says what the scheduler has judged, and with --check its exit code does, too.
func TestStatusShowsTheJudgment(t *testing.T) {
	for _, c := range healthtest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			s := newStatus(7720682323750397883, kind.Raw, health.Judge(c.State), nil)
			var text strings.Builder
			require.NoError(t, s.print(&text))
			require.Contains(t, text.String(), "cluster 7720682323750397883 (raw) is "+c.Summary+".\n")
			for _, marked := range s.Marked {
				require.Contains(t, text.String(), marked.Why)
			}
			code := command.ExitPrecondition
			if c.Healthy {
				code = command.ExitOK
			}
			require.Equal(t, code, command.ExitCode(s.check(false)))
		})
	}
}

// A program that reads the JSON of the first release finds its fields, and the words in them.
func TestStatusAsJSON(t *testing.T) {
	report := &health.Report{
		Summary: "not well", Replicas: 3, Stores: []health.Store{
			{ID: 1, State: health.Up, Leaving: true}, {ID: 2, State: health.Disconnected, Leaving: true}, {ID: 3, State: health.Up},
		},
	}
	led := func(by uint64) *scheduler.Region {
		p := &metapb.Peer{Id: 10 * by, StoreId: by}
		return &scheduler.Region{Meta: &metapb.Region{Id: by, Peers: []*metapb.Peer{p}}, Leader: p}
	}
	text, err := json.Marshal(newStatus(7720682323750397883, kind.Undecided, report, []*scheduler.Region{led(2), led(3)}))
	require.NoError(t, err)
	var shown struct {
		ID       json.Number `json:"cluster_id"`
		IDText   string      `json:"cluster_id_text"`
		Healthy  *bool
		Summary  string
		Replicas int
		Kind     string
		Stores   []struct{ State string }
		Regions  []struct {
			Leader *uint64 `json:"leader_store"`
		}
	}
	require.NoError(t, json.Unmarshal(text, &shown))
	require.Equal(t, "7720682323750397883", shown.ID.String())
	require.Equal(t, "7720682323750397883", shown.IDText)
	require.False(t, *shown.Healthy)
	require.Equal(t, []any{"not well", 3, "undecided"}, []any{shown.Summary, shown.Replicas, shown.Kind})
	require.Equal(t, []struct{ State string }{{"offline"}, {"offline"}, {"up"}}, shown.Stores)
	require.Zero(t, *shown.Regions[0].Leader, "a silent store leads nothing")
	require.EqualValues(t, 3, *shown.Regions[1].Leader)
}
