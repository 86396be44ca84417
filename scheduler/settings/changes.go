package settings

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/quantity"
)

// The names of the schedulers, which are PD's where PD has one.
const (
	EvictLeader   = "evict-leader-scheduler"
	GrantLeader   = "grant-leader-scheduler"
	BalanceHot    = "balance-hot-region-scheduler"
	BalanceRegion = "balance-region-scheduler"
	BalanceLeader = "balance-leader-scheduler"
	MergeRegion   = "merge-region-scheduler"
)

// Names lists the schedulers in the order in which they get their turn.
func Names() []string {
	return []string{EvictLeader, GrantLeader, BalanceHot, BalanceRegion, BalanceLeader, MergeRegion}
}

// Changes are the settings that administrators have made while the cluster ran. The JSON form is
// stored. A method that fails may leave a part of its change behind.
type Changes struct {
	Values      map[string]json.RawMessage `json:"values,omitempty"`       // by section.key
	Schedulers  map[string]Scheduler       `json:"schedulers,omitempty"`   // by name
	StoreLimits map[uint64]StoreLimit      `json:"store_limits,omitempty"` // by store, or AllStores

	TransferLimits map[uint64]TransferLimits `json:"transfer_limits,omitempty"` // by store, or AllStores
}

// Scheduler is the state of one scheduler.
type Scheduler struct {
	Removed     bool      `json:"removed,omitempty"`
	PausedUntil time.Time `json:"paused_until,omitzero"`
	Stores      []uint64  `json:"stores,omitempty"` // of EvictLeader and GrantLeader, ascending
}

// StoreLimit is how many replicas a minute the scheduler may add to a store, and remove from it.
// 0 is no limit.
type StoreLimit struct {
	Add    float64 `json:"add,omitempty"`
	Remove float64 `json:"remove,omitempty"`
}

// AllStores is the id under which the limit of the stores without their own is kept.
const AllStores = 0

// Invalid means that a change was rejected.
type Invalid struct{ Why string }

func (e *Invalid) Error() string { return e.Why }

// Code returns "invalid_request".
func (e *Invalid) Code() string { return errcode.InvalidRequest }

func invalid(format string, args ...any) error { return &Invalid{fmt.Sprintf(format, args...)} }

// Decode reads stored changes. Without data there are none.
func Decode(data []byte) (*Changes, error) {
	c := &Changes{Values: map[string]json.RawMessage{}, Schedulers: map[string]Scheduler{}, StoreLimits: map[uint64]StoreLimit{}}
	if len(data) == 0 {
		return c, nil
	}
	return c, json.Unmarshal(data, c)
}

// Set overrides keys of Config, and the other keys that flotilla config show lists. The value null
// returns a key to the configuration.
func (c *Changes) Set(values map[string]json.RawMessage) error {
	bad := complaint.List{Of: "scheduler"}
	tried := Default()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if other := clusterconfig.Find(name); other != nil {
			if err := c.setOther(other, values[name]); err != nil {
				return err
			}
			continue
		}

		key, field := tried.find(name)
		switch raw := values[name]; {
		case field == nil:
			bad.Add(name, "is misspelled, or cannot be changed while the scheduler runs; changeable keys: log.level, and those that flotilla config show lists")
		case string(raw) == "null":
			delete(c.Values, key)
		default:
			if err := parse(raw, field); err != nil {
				return invalid("scheduler config: %s: %.100s is %v", key, raw, err)
			}
			if d, ok := field.(*quantity.Duration); ok { // earlier releases read it too, and know no days
				raw = json.RawMessage(`"` + d.String() + `"`)
			}
			c.Values[key] = raw
		}
	}
	if tried.Check(&bad); bad.Len() > 0 {
		return &Invalid{bad.Err().Error()}
	}
	return nil
}

// setOther sets a key that is not part of Config. Earlier releases keep its value, and ignore it.
func (c *Changes) setOther(key *clusterconfig.Key, raw json.RawMessage) error {
	if string(raw) == "null" {
		delete(c.Values, key.Name)
		return nil
	}

	value, err := key.Normalize(raw)
	if err != nil {
		return invalid("%s config: %s: %.100s is %v", key.Role, key.Name, raw, err)
	}
	c.Values[key.Name] = value
	return nil
}

// FullName returns the name of the scheduler that a user means, who may leave out "-scheduler".
func FullName(name string) (string, error) {
	full := strings.TrimSuffix(name, "-scheduler") + "-scheduler"
	if !slices.Contains(Names(), full) {
		return "", invalid("there is no scheduler %q; there are %s", name, strings.Join(Names(), ", "))
	}
	return full, nil
}

// ForStores reports whether a scheduler works for a list of stores, and exists only while it has one.
func ForStores(name string) bool { return name == EvictLeader || name == GrantLeader }

// Add brings a removed scheduler back, or adds a store to a scheduler that works for stores. A new
// store resumes the scheduler: an administrator who evicts a store is about to restart it.
func (c *Changes) Add(name string, store uint64) error {
	return c.edit(name, func(name string, s *Scheduler) error {
		opposite := map[string]string{EvictLeader: GrantLeader, GrantLeader: EvictLeader}[name]
		switch {
		case !ForStores(name):
			s.Removed = false
		case store == 0:
			return invalid("%s needs a store", name)
		case slices.Contains(c.Schedulers[opposite].Stores, store):
			return invalid("%s has store %d: first run flotilla balance %s %[2]d --stop", opposite, store, strings.TrimSuffix(opposite, "-leader-scheduler"))
		case !slices.Contains(s.Stores, store):
			s.Stores, s.PausedUntil = slices.Sorted(slices.Values(append(s.Stores, store))), time.Time{}
		}
		return nil
	})
}

// Remove removes a store from a scheduler or, if store is 0, the whole scheduler.
func (c *Changes) Remove(name string, store uint64) error {
	return c.edit(name, func(name string, s *Scheduler) error {
		if store != 0 && !slices.Contains(s.Stores, store) {
			return invalid("%s does not have store %d", name, store)
		}
		s.Stores = slices.DeleteFunc(s.Stores, func(id uint64) bool { return store == 0 || id == store })
		if len(s.Stores) == 0 {
			*s = Scheduler{Removed: !ForStores(name)}
		}
		return nil
	})
}

// Forever is the end of a pause that lasts until the scheduler is resumed.
var Forever = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// Pause pauses a scheduler, or with the name "all" each one that is not paused for longer. The zero
// time resumes it.
func (c *Changes) Pause(name string, until time.Time) error {
	if until.After(Forever) {
		until = Forever
	}
	pause := func(_ string, s *Scheduler) error { s.PausedUntil = until.UTC(); return nil }
	if name != "all" {
		return c.edit(name, pause)
	}
	for _, name := range Names() {
		if s := c.Schedulers[name]; (!ForStores(name) || len(s.Stores) > 0) && (until.IsZero() || until.After(s.PausedUntil)) {
			_ = c.edit(name, pause) // cannot fail
		}
	}
	return nil
}

func (c *Changes) edit(name string, change func(name string, s *Scheduler) error) error {
	name, err := FullName(name)
	if err != nil {
		return err
	}
	s := c.Schedulers[name]
	err = change(name, &s)
	c.Schedulers[name] = s
	return err
}

// maxRate is far above what a store can copy. PD takes it for no limit.
const maxRate = 1e8

// Limit sets the limits of a store. Those for AllStores replace the limits of single stores.
func (c *Changes) Limit(store uint64, l StoreLimit) error {
	for _, rate := range []*float64{&l.Add, &l.Remove} {
		if !(*rate >= 0 && *rate <= maxRate) {
			return invalid("%v replicas a minute is not between 0 (no limit) and %d", *rate, int(maxRate))
		}
		if *rate == maxRate {
			*rate = 0
		}
	}
	if store == AllStores {
		clear(c.StoreLimits)
	}
	c.StoreLimits[store] = l
	return nil
}

// StoreLimit returns the limits of a store.
func (c *Changes) StoreLimit(store uint64) StoreLimit {
	if l, own := c.StoreLimits[store]; own {
		return l
	}
	return c.StoreLimits[AllStores]
}
