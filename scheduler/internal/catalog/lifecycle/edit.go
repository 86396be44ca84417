package lifecycle

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// DropDelay is how long a drop can be undone.
const DropDelay = 24 * time.Hour

// Find returns the keyspace that has an id, unless it is a tombstone.
func Find(c *keyspace.Catalog, id uint32) (*keyspace.Keyspace, error) {
	if k := c.WithID(id); k != nil && k.State != keyspace.Tombstone {
		return k, nil
	}
	return nil, errcode.New(errcode.NotFound, fmt.Sprintf("keyspace %d: not found", id))
}

// SetState makes one of PD's transitions. Enabling undoes a drop. For the states Archived and
// Tombstone it only records the goal.
func SetState(c *keyspace.Catalog, k *keyspace.Keyspace, to keyspace.State, now time.Time) error {
	switch from := k.State; {
	case !slices.Contains([]keyspace.State{keyspace.Enabled, keyspace.Disabled, keyspace.Archived, keyspace.Tombstone}, to):
		return invalidf("state %.40q: use ENABLED, DISABLED, ARCHIVED or TOMBSTONE", to)
	case from == to, from == keyspace.Archived && to == keyspace.Tombstone:
	case from == keyspace.Enabled && to == keyspace.Disabled, from == keyspace.Disabled && to == keyspace.Enabled:
		enter(k, to, now)
	case from == keyspace.Disabled && to == keyspace.Archived:
		return Drop(c, k, now, 0)
	default:
		return refusedf("keyspace %s is %s, and cannot become %s", k.Name, from, to)
	}
	return nil
}

// Drop disables a keyspace, and has it deleted after a delay. Repeating it does not extend the delay.
// Of a keyspace that is being created, it only cancels the creation.
func Drop(c *keyspace.Catalog, k *keyspace.Keyspace, now time.Time, delay time.Duration) error {
	switch at := now.Add(delay).Unix(); {
	case k.ID == keyspace.DefaultID:
		return refusedf("keyspace DEFAULT cannot be dropped: disable it instead")
	case k.State == keyspace.Creating:
		reserving := k.V2() && c.Reservation != keyspace.Reserved
		bury(c, k, now)
		if reserving && !slices.ContainsFunc(c.Keyspaces[1:], func(k keyspace.Keyspace) bool { return k.V2() && k.State == keyspace.Creating }) {
			unreserve(c)
		}
	case k.State == keyspace.Enabled:
		enter(k, keyspace.Disabled, now)
		k.DropAt = at
	case k.State == keyspace.Disabled && (k.DropAt == 0 || at < k.DropAt):
		k.DropAt = at
	}
	return nil
}

// SetQuota changes the quota of a keyspace that has the given size.
func SetQuota(k *keyspace.Keyspace, q keyspace.Quota, size uint64) {
	if q.Bytes != k.Quota.Bytes {
		k.Full = q.Bytes > 0 && size > q.Bytes
	}
	k.Quota = q
}

// SetConfig sets the given keys of a keyspace's configuration, and deletes those without a value.
func SetConfig(k *keyspace.Keyspace, changes map[string]*string) error {
	if api, changed := changes[keyspace.ConfigAPI]; changed && k.Etcd() != (api != nil && *api == keyspace.APIEtcd) {
		return refusedf("api=etcd describes the format of the data in keyspace %s, and cannot be added or removed: "+
			"create another keyspace", k.Name)
	}

	if k.Config == nil {
		k.Config = make(map[string]string)
	}
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		if value := changes[key]; value != nil {
			k.Config[key] = *value
		} else {
			delete(k.Config, key)
		}
	}
	return checkConfig(k.Config)
}

func enter(k *keyspace.Keyspace, state keyspace.State, now time.Time) {
	k.State, k.StateChangedAt, k.DropAt = state, now.Unix(), 0
}

// bury makes k a tombstone, and forgets another if there are too many. It invalidates k.
func bury(c *keyspace.Catalog, k *keyspace.Keyspace, now time.Time) {
	first := slices.IndexFunc(c.Keyspaces, func(k keyspace.Keyspace) bool { return k.State == keyspace.Tombstone })
	*k = keyspace.Keyspace{ID: k.ID, Name: k.Name, Prefix: k.Prefix, CreatedAt: k.CreatedAt}
	enter(k, keyspace.Tombstone, now)
	if tombstones(c) > keptTombstones {
		c.Keyspaces = slices.Delete(c.Keyspaces, first, first+1)
	}
}

func tombstones(c *keyspace.Catalog) (n int) {
	for i := range c.Keyspaces {
		if c.Keyspaces[i].State == keyspace.Tombstone {
			n++
		}
	}
	return n
}
