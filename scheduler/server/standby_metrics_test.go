package server_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/server"
)

func sendAsFollower(t *testing.T, s *server.Server, req standby.Request) {
	t.Helper()
	req.Follower, req.Host = 7, "west-1"
	body, err := json.Marshal(req)
	require.NoError(t, err)
	resp, err := http.Post("http://"+s.Addr()+standby.Route, "application/json", bytes.NewReader(body))
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s: %s", req.Action, text)
}

func TestClientsLearnThatASiteHasStartedAgain(t *testing.T) {
	t.Parallel()
	conf := config(t.TempDir())
	s := start(t, conf)
	undecided(t, s.Addr())
	checked := standby.Request{Action: standby.Observe, Observation: standby.Observation{Idle: true, Checked: true}}
	sendAsFollower(t, s, checked)
	stop(t, s)

	s = startOn(t, conf, server.Host{Clock: skew(time.Hour)})
	c := clientOf(t, s)
	unchecked := func() bool {
		catalog, err := c.Catalog(t.Context())
		require.NoError(t, err)
		return catalog.Standby.Unchecked
	}
	require.True(t, unchecked())
	sendAsFollower(t, s, checked)
	require.False(t, unchecked())
}

func TestMetricsShowAStandbyAndItsFollower(t *testing.T) {
	t.Parallel()
	conf := config(t.TempDir())
	conf.StatusAddr = "127.0.0.1:0"
	s := start(t, conf)
	undecided(t, s.Addr())

	send := func(req standby.Request) { sendAsFollower(t, s, req) }
	requireLines := func(patterns ...string) {
		page := metricsPage(t, s)
		for _, pattern := range patterns {
			require.Regexp(t, `\nflotilla_scheduler_`+pattern+`\n`, page)
		}
	}

	requireLines(`role\{role="serving"\} 1`, `role\{role="standby"\} 0`)
	require.NotContains(t, metricsPage(t, s), "flotilla_scheduler_standby_")

	first := keyspace.Position{Cluster: 1, Chain: "a", At: safepoint.Timestamp(time.Now().Add(-1000 * time.Second)), Load: true}
	send(standby.Request{Action: standby.Demote})
	send(standby.Request{Action: standby.Reload, Empty: true})
	send(standby.Request{Action: standby.Acquire})
	send(standby.Request{Action: standby.Begin, Position: first})
	requireLines(`role\{role="serving"\} 0`, `role\{role="standby"\} 1`, `standby_loading 1`, `standby_follower_blocked 0`)
	require.NotContains(t, metricsPage(t, s), "flotilla_scheduler_standby_lag_seconds")

	send(standby.Request{Action: standby.Commit, Position: first})
	send(standby.Request{Action: standby.Report, Problem: "there is a gap"})
	requireLines(`standby_loading 0`, `standby_follower_blocked 1`, `standby_lag_seconds 1\d{3}(\.\d+)?`, `standby_follower_silent_seconds [\d.]+`)

	future := keyspace.Position{Cluster: 1, Chain: "a", At: safepoint.Timestamp(time.Now().Add(2000 * time.Second))}
	send(standby.Request{Action: standby.Commit, Position: future})
	requireLines(`standby_lag_seconds 0`, `standby_ahead_seconds [12]\d{3}(\.\d+)?`, `promotion_number 0`)
}
