package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestMetricsShowEachKeyspace(t *testing.T) {
	w := newWorld(t, 1)
	_, err := w.keeper.Drop(t.Context(), w.create("vol", "u"), true) // its tombstone has the same name
	require.NoError(t, err)
	w.settle()
	vol := w.create("vol", "v")
	w.create("DEFAULT", "")
	for key, size := range map[string]uint64{"v": 700, "r\x00\x00\x00": 30, "x\x00\x00\x00": 400, "outside": 9000} {
		w.report(w.regionOf([]byte(key)), size)
	}
	_, err = w.keeper.SetQuota(t.Context(), vol, new(uint64(600)), nil)
	require.NoError(t, err)
	w.poll(0)
	w.poll(0) // this confirms the change

	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(Metrics(func() *Keeper { return w.keeper }))
	families, err := registry.Gather()
	require.NoError(t, err)
	var got []string
	for _, f := range families {
		for _, m := range f.Metric {
			name := strings.TrimPrefix(f.GetName(), "flotilla_scheduler_")
			for _, label := range m.Label {
				name += " " + label.GetValue()
			}
			if value := m.Gauge.GetValue(); value != 0 {
				got = append(got, fmt.Sprint(name, " ", value))
			}
		}
	}
	require.Equal(t, []string{
		"catalog_unconfirmed_stores 2", "keyspace_bytes DEFAULT 430", "keyspace_bytes vol 700", "keyspace_full vol 1",
		"keyspace_quota_bytes vol 600", "keyspace_regions DEFAULT 2", "keyspace_regions vol 1",
	}, got)
}
