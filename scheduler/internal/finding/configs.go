package finding

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/quantity"
)

// Config is the part of a server's own configuration that should be the same on all hosts.
type Config struct {
	Role   string
	Server string // its name or address
	Values clusterconfig.Values

	SingleProcess     bool     // flotilla server runs this store
	MovedMembers      bool     // a scheduler has that key
	OutdatedEndpoints []string // the former schedulers in its list, if too few others are left
}

// differingConfigs observes the keys in which servers of one role differ, unless a stored value
// overrides them all.
func (o *observer) differingConfigs() {
	for _, role := range []string{clusterconfig.Scheduler, clusterconfig.Store, clusterconfig.Gateway} {
		configs := slices.DeleteFunc(slices.Clone(o.Configs), func(c Config) bool { return c.Role != role })
		keys := make(clusterconfig.Values)
		for _, c := range configs {
			maps.Copy(keys, c.Values)
		}
		delete(keys, clusterconfig.EndpointsKey)

		for _, key := range slices.Sorted(maps.Keys(keys)) {
			if values := describeValues(configs, key); len(values) > 1 && o.Stored[key] == nil {
				command, advice := o.remedy(role, key)
				found := o.add(settingsDiffer, theCluster, command, "the %ss differ in %s: %s; %s",
					role, key, strings.Join(values, ", but "), advice)
				found.detail = role + " " + key
			}
		}
	}
}

// outdatedEndpoints observes the servers that could not start after the loss of one scheduler.
func (o *observer) outdatedEndpoints() {
	for _, c := range o.Configs {
		if len(c.OutdatedEndpoints) > 0 {
			found := o.add(settingsDiffer, theCluster, "flotilla host list",
				"%s %s was started with the former schedulers %s in %s, and with at most one present one: "+
					"copy its host's folder again, and restart it",
				c.Role, c.Server, enumerate(c.OutdatedEndpoints), clusterconfig.EndpointsKey)
			found.detail = c.Role + " " + c.Server
		}
	}
}

// describeValues returns each value of a key with its servers. The rarest is first, because it is
// most likely the mistake.
func describeValues(configs []Config, key string) (texts []string) {
	servers := make(map[string][]string)
	for _, c := range configs {
		if value := c.Values[key]; value != nil {
			servers[string(value)] = append(servers[string(value)], c.Server)
		}
	}

	values := slices.Sorted(maps.Keys(servers))
	slices.SortStableFunc(values, func(a, b string) int { return len(servers[a]) - len(servers[b]) })
	for _, value := range values {
		texts = append(texts, clusterconfig.Text([]byte(value))+" on "+enumerate(servers[value]))
	}
	return texts
}

func (o *observer) remedy(role, key string) (command, advice string) {
	switch {
	case o.History[key] != nil:
		value := clusterconfig.Text(o.History[key])
		return "flotilla config set " + key + "=" + value, value + " applies until a value is stored"
	case clusterconfig.Find(key) != nil, strings.HasPrefix(key, "replication."), strings.HasPrefix(key, "schedule."):
		return "flotilla config show", "store one value for all with flotilla config set"
	}

	program := role
	if slices.ContainsFunc(o.Configs, func(c Config) bool { return c.SingleProcess }) {
		program = "server"
	}
	return fmt.Sprintf("flotilla %s --config /etc/flotilla/%[1]s.toml --print-config", program),
		"give their files the same value, and restart those that change"
}

// temporarySettings observes the settings that a procedure needs for a while.
func (o *observer) temporarySettings() {
	stored := func(key *clusterconfig.Key, effect string) {
		found := o.add(settingTemporary, theCluster, "flotilla config reset "+key.Name, "%s is %s, so %s",
			key.Name, clusterconfig.Text(o.Stored[key.Name]), effect)
		found.detail = key.Name
	}
	if clusterconfig.Staged.In(o.Stored, false) {
		stored(clusterconfig.Staged.Key, "every new store waits for a plan, even one that replaces a lost store")
	}
	if cycle := clusterconfig.CheckCycle.In(o.Stored, 0); cycle > 0 && cycle < quantity.Hour {
		stored(clusterconfig.CheckCycle.Key, "the stores keep reading all their data")
	}

	for _, c := range o.Configs {
		if c.MovedMembers {
			o.add(settingTemporary, theScheduler(c.Server), "flotilla member list",
				"scheduler %s was started with moved-members, which it no longer needs: take that key out of its file", c.Server)
		}
	}
}
