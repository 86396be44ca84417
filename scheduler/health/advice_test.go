package health_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// labelled returns a healthy cluster with a store for each list of labels, and one region on the
// first three.
func labelled(labels ...string) health.State {
	now := time.Unix(1_700_000_000, 0)
	r := &cluster.Region{Meta: part(1, 1, "", ""), Seen: now}
	r.Leader = r.Peer(1)
	state := health.State{Now: now, Bootstrapped: true, Replicas: 3, Regions: slices.Values([]*cluster.Region{r}), RepairAfter: 30 * time.Minute}
	for i, list := range labels {
		m := &metapb.Store{Id: uint64(i + 1), Address: "host"}
		for label := range strings.FieldsSeq(list) {
			key, value, _ := strings.Cut(label, "=")
			m.Labels = append(m.Labels, &metapb.StoreLabel{Key: key, Value: value})
		}
		state.Stores = append(state.Stores, &cluster.Store{Meta: m, Seen: now.Add(-3 * time.Second)})
	}
	return state
}

func TestWarningsAboutLocations(t *testing.T) {
	const (
		zones  = "zone=a,zone=b,zone=c"
		unused = "the stores differ in zone, but replicas are not spread by that: run flotilla config set location-labels="
		shared = "replicas share a zone in 1 region, for example in region 1 (zone=a), and the loss of one zone can stop 1 region: "
	)
	for name, c := range map[string]struct {
		setting, stores string
		want            []string
	}{
		"no labels":           {"", ",,", nil},
		"spread":              {"Zone", zones, nil},
		"labels of no place":  {"", "disk=ssd,disk=hdd,disk=ssd", nil},
		"racks are ignored":   {"zone", "zone=a rack=1,zone=b rack=2,zone=c rack=3", nil},
		"no setting":          {"", zones, []string{unused + "zone"}},
		"only a narrow label": {"host", "zone=a host=1,zone=a host=2,zone=b host=3", []string{unused + "zone,host"}},
		"misspelt": {"zoen", zones, []string{
			"replication.location-labels names zoen, but no store has that label; the stores have zone", unused + "zone",
		}},
		"no store is labelled": {"zone", ",,", []string{
			"replication.location-labels names zone, but no store has a label: run flotilla store label ID zone=VALUE",
		}},
		"two are not labelled": {"zone", "zone=a,,", []string{"the location label zone is missing on stores 2, 3: run flotilla store label ID zone=VALUE"}},
		"too few zones":        {"zone", "zone=a,zone=A,zone=b", []string{shared + "the stores have 2 values of zone for 3 replicas"}},
		"not moved yet":        {"zone", "zone=a,zone=b,zone=a,zone=c", []string{shared + "flotilla explain region 1 shows what a move waits for"}},
	} {
		t.Run(name, func(t *testing.T) {
			state := labelled(strings.Split(c.stores, ",")...)
			state.LocationLabels = strings.Fields(c.setting)
			report := health.Judge(state)
			require.Equal(t, c.want, report.Warnings)
			require.Equal(t, strings.Count(strings.Join(c.want, ""), shared), report.Counts.SharingLocation)
			require.True(t, report.Healthy, "the cluster serves all requests")
		})
	}
}

func TestWhenRepairBegins(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*health.State)
		in, text string
	}{
		"later":   {func(*health.State) {}, "29m57s", "the replacement of its replicas begins in 29m57s (schedule.max-store-down-time)"},
		"now":     {func(s *health.State) { s.RepairAfter = time.Second }, "0s", "its replicas are being replaced"},
		"leaving": {func(s *health.State) { s.Stores[2].Meta.State = metapb.StoreState_Offline }, "0s", "its replicas are being replaced"},
		"never":   {func(s *health.State) { s.RepairOff = "it is off" }, "", "its replicas are not replaced, because it is off"},
		"no spare store": {func(s *health.State) { s.Stores = s.Stores[:3] }, "29m57s",
			"its repair is due in 29m57s (schedule.max-store-down-time), but needs 3 stores up: start it, or add a store"},
	} {
		t.Run(name, func(t *testing.T) {
			state := labelled("", "", "", "")
			state.Stores[2].Silent = state.Now
			c.change(&state)
			stores := health.Judge(state).Stores
			require.Equal(t, []string{c.in, c.text}, []string{stores[2].RepairIn, stores[2].Repair})
			require.Empty(t, stores[0].Repair)
		})
	}
}
