package lifecycle

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Spec describes a new keyspace.
type Spec struct {
	Name   string
	Prefix []byte    // empty for a keyspace of API V2
	Raw    bool      // the prefix is for raw keys, which decides an undecided cluster
	Kind   kind.Kind // of a keyspace of API V2; empty allows both kinds
	Quota  keyspace.Quota
	Config map[string]string
	Grants keyspace.Grants
}

func (s *Spec) check(holds kind.Kind) error {
	if err := keyspace.CheckName(s.Name); err != nil {
		return invalidf("%v", err)
	}

	etcd := s.Config[keyspace.ConfigAPI] == keyspace.APIEtcd
	switch v2 := len(s.Prefix) == 0; {
	case len(s.Prefix) > MaxPrefixBytes:
		return invalidf("the prefix has %d bytes, and the limit is %d", len(s.Prefix), MaxPrefixBytes)
	case !v2 && len(keyspace.PrefixRange(s.Prefix).End) == 0:
		return invalidf("the prefix needs a byte other than 0xff")
	case !v2 && s.Name == keyspace.DefaultName:
		return invalidf("DEFAULT is a keyspace of API V2: choose another name for a prefix")
	case !v2 && s.Kind != "":
		return invalidf("a prefix keyspace has the kind of its cluster: leave out the kind or the prefix")
	case s.Kind != "" && s.Kind != kind.Raw && s.Kind != kind.Transactional:
		return invalidf("the kind %.40q is not transactional, raw or both", s.Kind)
	case etcd && s.Kind != kind.Transactional:
		return invalidf("api=etcd needs the transactional kind: use flotilla keyspace create --etcd")
	case etcd && s.Name == keyspace.DefaultName:
		return invalidf("clients that name no keyspace write to DEFAULT: choose another name for etcd's API")
	case v2 && s.Raw:
		return invalidf("raw is only for a prefix keyspace: for one of API V2, set the kind to raw")
	case v2 && holds == kind.Raw:
		return refusedf("API V2 needs a transactional cluster, and this one is raw: give the keyspace a prefix, or restore a backup into a new cluster")
	case s.Raw && holds == kind.Transactional:
		return refusedf("a transactional cluster has raw keys only in keyspaces of API V2: create one without a prefix")
	}
	return checkConfig(s.Config)
}

// Create adds a keyspace in the state Creating to the catalog of a cluster that holds the given kind
// of data. It changes nothing if the same keyspace is being created. After an error, c is not valid.
func Create(c *keyspace.Catalog, s Spec, holds kind.Kind, now time.Time) error {
	if err := s.check(holds); err != nil {
		return err
	}
	if k := c.Named(s.Name); k != nil {
		return checkRepeated(k, s)
	}
	switch {
	case len(c.Keyspaces)-tombstones(c) >= MaxKeyspaces:
		return refusedf("a cluster has at most %d keyspaces: drop one", MaxKeyspaces)
	case c.LastID >= keyspace.MaxID:
		return refusedf("this cluster has used all %d ids of keyspaces: restore a backup into a new cluster", keyspace.MaxID)
	}
	c.Kind = kind.Transactional
	if s.Raw || holds == kind.Raw {
		c.Kind = kind.Raw
	}
	k := keyspace.Keyspace{Name: keyspace.DefaultName, State: keyspace.Creating, CreatedAt: now.Unix(), StateChangedAt: now.Unix()}
	if len(s.Prefix) == 0 && c.Reservation == keyspace.Unreserved {
		c.Reservation, c.Keyspaces = keyspace.Splitting, slices.Insert(c.Keyspaces, 0, k)
	}
	k.Name, k.Prefix, k.Quota, k.Config, k.Grants = s.Name, slices.Clone(s.Prefix), s.Quota, maps.Clone(s.Config), maps.Clone(s.Grants)
	k.Kind = s.Kind
	if s.Name == keyspace.DefaultName {
		c.Keyspaces[0] = k
	} else {
		c.LastID++
		k.ID = c.LastID
		c.Keyspaces = append(c.Keyspaces, k)
	}
	if err := c.Validate(); err != nil {
		return refusedf("%v, and a key can be in only one keyspace", err)
	}
	return nil
}

func checkRepeated(k *keyspace.Keyspace, s Spec) error {
	switch {
	case k.State == keyspace.Creating && bytes.Equal(k.Prefix, s.Prefix) && k.Kind == s.Kind && k.Quota == s.Quota &&
		maps.Equal(k.Config, s.Config) && maps.Equal(k.Grants, s.Grants):
		return nil
	case k.DropAt != 0 || k.State == keyspace.Archived:
		return refusedf("keyspace %s already exists: its name is free when its data has been deleted", k.Name)
	}
	return refusedf("keyspace %s already exists", k.Name)
}

// unreserve undoes a reservation that is not complete, and the creations that wait for it.
func unreserve(c *keyspace.Catalog) {
	c.Reservation = keyspace.Unreserved
	c.Keyspaces = slices.DeleteFunc(c.Keyspaces, func(k keyspace.Keyspace) bool { return k.V2() && k.State == keyspace.Creating })
}
