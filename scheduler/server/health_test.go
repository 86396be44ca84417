package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

type clock struct {
	env.Env
	now time.Time
}

func (c *clock) Now() time.Time { return c.now }

// A machine that was halted while the cluster was judged does not show that for an hour.
func TestAJudgmentDoesNotStayForLong(t *testing.T) {
	c := &clock{env.Real(), time.Unix(1_700_000_000, 0)}
	model, err := cluster.Load(t.Context(), cluster.Options{ID: 7, KV: storage.NewMemory(), Env: c})
	require.NoError(t, err)
	set := new(settings.Settings)
	j := &healthCache{unconfirmed: func() string { return "" }, rounds: func() gc.Progress { return gc.Progress{} }, cluster: model, began: c.now, now: func() time.Time {
		c.now = c.now.Add(time.Minute)
		return c.now
	}}
	j.revision = func() uint64 { return 1 }
	first := j.report(set)
	require.Same(t, first, j.report(set), "whoever asks at once gets the same")
	c.now = c.now.Add(maxCacheAge)
	second := j.report(set)
	require.NotSame(t, first, second)
	set = new(settings.Settings)
	require.NotSame(t, second, j.report(set), "a change of the settings is shown at once")
}
