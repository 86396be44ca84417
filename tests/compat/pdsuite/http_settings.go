package pdsuite

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func (c *Cluster) addSettingChecks(checks Checks) {
	schedule := func(t *testing.T, key string) any { return must(c.HTTP.GetScheduleConfig(Context(t))).of(t)[key] }
	checks["GetConfig"] = func(t *testing.T) {
		replication, _ := must(c.HTTP.GetConfig(Context(t))).of(t)["replication"].(map[string]any)
		equal(t, "max-replicas", replication["max-replicas"], any(3.0))
	}
	checks["GetScheduleConfig"] = func(t *testing.T) { equal(t, "max-store-down-time", schedule(t, "max-store-down-time"), any("30m0s")) }
	checks["GetReplicateConfig"] = func(t *testing.T) {
		for _, labels := range []string{"zone,rack", ""} {
			check(t, c.HTTP.SetConfig(Context(t), map[string]any{"location-labels": labels}))
			equal(t, "the section", must(c.HTTP.GetReplicateConfig(Context(t))).of(t), map[string]any{
				"max-replicas": 3.0, "location-labels": labels, "isolation-level": "", "leader-zones": "",
			})
		}
	}
	checks["SetConfig"] = func(t *testing.T) {
		next := schedule(t, "region-schedule-limit").(float64) + 1
		check(t, c.HTTP.SetConfig(Context(t), map[string]any{"schedule.region-schedule-limit": next}))
		err := c.HTTP.SetConfig(Context(t), map[string]any{"schedule.region-schedule-limit": 0}, 60)
		want(t, err != nil && strings.Contains(err.Error(), "ttlSecond"), err) // it must not become permanent
		equal(t, "the limit", schedule(t, "region-schedule-limit"), any(next))
	}
	checks["SetScheduleConfig"] = func(t *testing.T) {
		next := schedule(t, "merge-schedule-limit").(float64) + 1
		check(t, c.HTTP.SetScheduleConfig(Context(t), map[string]any{"merge-schedule-limit": next}))
		equal(t, "the limit", schedule(t, "merge-schedule-limit"), any(next))
		want(t, c.HTTP.SetScheduleConfig(Context(t), map[string]any{"max-replicas": 5}) != nil, "a key of another section is accepted")
	}
}

func (c *Cluster) addSchedulerChecks(checks Checks) {
	const balance, evict, grant = "balance-leader-scheduler", "evict-leader-scheduler", "grant-leader-scheduler"
	exists := func(t *testing.T, name string) bool {
		return slices.Contains(must(c.HTTP.GetSchedulers(Context(t))).of(t), name)
	}
	store := func(t *testing.T) uint64 { return must(c.RPC.GetAllStores(Context(t))).of(t)[0].Id }
	checks["GetSchedulers"] = func(t *testing.T) {
		want(t, exists(t, balance) && exists(t, "balance-region-scheduler") && exists(t, "balance-hot-region-scheduler") && !exists(t, evict), "the list")
	}
	checks["CreateScheduler"] = func(t *testing.T) {
		check(t, c.HTTP.CreateScheduler(Context(t), evict, store(t)))
		equal(t, "its existence", exists(t, evict), true)
		check(t, c.HTTP.DeleteScheduler(Context(t), fmt.Sprint(evict, "-", store(t))))
		equal(t, "its existence", exists(t, evict), false)
		want(t, c.HTTP.CreateScheduler(Context(t), evict, 1<<40) != nil, "an unknown store is accepted")
	}
	checks["DeleteScheduler"] = func(t *testing.T) {
		check(t, c.HTTP.DeleteScheduler(Context(t), balance))
		equal(t, "its existence", exists(t, balance), false)
		check(t, c.HTTP.CreateScheduler(Context(t), balance, 0))
	}
	checks["CreateSchedulerWithInput"] = func(t *testing.T) {
		check(t, c.HTTP.CreateSchedulerWithInput(Context(t), grant, map[string]any{"store_id": store(t)}))
		equal(t, "its existence", exists(t, grant), true)
		check(t, c.HTTP.DeleteScheduler(Context(t), grant))
	}
	checks["GetSchedulerConfig"] = func(t *testing.T) {
		check(t, c.HTTP.CreateScheduler(Context(t), evict, store(t)))
		config := must(c.HTTP.GetSchedulerConfig(Context(t), evict)).of(t)
		equal(t, "the config", fmt.Sprint(config), fmt.Sprintf("map[store-id-ranges:map[%d:[map[end-key: start-key:]]]]", store(t)))
		check(t, c.HTTP.DeleteScheduler(Context(t), evict))
	}
	checks["SetSchedulerDelay"] = func(t *testing.T) {
		for delay, paused := range [][]string{{}, {balance}} {
			check(t, c.HTTP.SetSchedulerDelay(Context(t), balance, int64(delay)*3600))
			var got []string
			c.get(t, "schedulers?status=paused", &got)
			equal(t, "the list of paused schedulers", got, paused)
		}
	}
}
