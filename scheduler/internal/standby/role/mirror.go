package role

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
)

// mirror brings a catalog closer to the source's. Creations and drops take the scheduler some time, so
// the follower repeats the request until Pending finds nothing.
func mirror(c *keyspace.Catalog, req standby.Request, w World) error {
	source := req.Catalog
	switch {
	case !req.Position.IsSet() || req.Position != c.Standby.Next:
		return errOutOfOrder
	case source == nil || source.Validate() != nil:
		return errcode.New(errcode.InvalidRequest, "the request has no valid catalog")
	}

	c.Kind = kind.Transactional
	now := base.Time(w.Now)
	if err := dropKeyspaces(c, source, now); err != nil {
		return err
	}
	if err := createKeyspaces(c, source, now); err != nil {
		return err
	}

	ports := mirroredPorts(c, source)
	for i := range source.Keyspaces {
		if own := counterpart(c, source.Keyspaces[i].ID); own != nil && own.State != keyspace.Creating {
			configure(own, &source.Keyspaces[i], source.Access.Enabled, now)
		}
	}
	c.SetEtcdPorts(ports)

	mirrorGrants(&c.Access, &source.Access)
	mirrorCredentials(c, source, w)
	remember(c, source, req.RawKeyspaces)
	return nil
}

// counterpart returns the standby's copy of one of the source's keyspaces, or nil.
func counterpart(c *keyspace.Catalog, sourceID uint32) *keyspace.Keyspace {
	if id, known := c.Standby.Source.Keyspaces[sourceID]; known {
		if own := c.WithID(id); own != nil && !own.Dropped() {
			return own
		}
	}
	return nil
}

// dropKeyspaces decides which keyspaces are copies of the source's, and drops the others.
//
// A keyspace that the source has dropped and created again has a new id there, and so gets a new copy.
// Only a load keeps a keyspace because of its name, since a load deletes the keys that the backup lacks.
// The standby's DEFAULT is empty until the source has one.
func dropKeyspaces(c, source *keyspace.Catalog, now time.Time) error {
	ids, kept := make(map[uint32]uint32), map[uint32]bool{keyspace.DefaultID: true}
	for i := range source.Keyspaces {
		k := &source.Keyspaces[i]
		own := counterpart(c, k.ID)
		if c.Standby.Next.Load || k.ID == keyspace.DefaultID {
			own = c.Named(k.Name)
		}
		if own != nil && canHold(own, k) {
			ids[k.ID], kept[own.ID] = own.ID, true
		}
	}
	c.Standby.Source.Keyspaces = ids

	for _, k := range slices.Clone(c.Keyspaces) { // a drop may remove keyspaces from the list
		if own := c.WithID(k.ID); own != nil && !kept[k.ID] && own.State != keyspace.Tombstone {
			if err := lifecycle.Drop(c, own, now, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// canHold reports whether a keyspace has the properties of another that only its creation sets.
// DEFAULT cannot be dropped, so it is enough if that keyspace takes transactional keys.
func canHold(own, wanted *keyspace.Keyspace) bool {
	sameKind := own.Kind == wanted.Kind || own.ID == keyspace.DefaultID && own.Kind != kind.Raw
	return sameKind && !own.Dropped() && own.Etcd() == wanted.Etcd() && bytes.Equal(own.Prefix, wanted.Prefix)
}

// createKeyspaces begins the creation of the missing keyspaces whose names and keys are free.
func createKeyspaces(c, source *keyspace.Catalog, now time.Time) error {
	for i := range source.Keyspaces {
		k := &source.Keyspaces[i]
		if counterpart(c, k.ID) != nil || obstacle(c, k) != nil {
			continue
		}

		spec := lifecycle.Spec{Name: k.Name, Prefix: k.Prefix, Kind: k.Kind, Config: k.Config}
		if err := lifecycle.Create(c, spec, kind.Transactional, now); err != nil {
			return fmt.Errorf("create keyspace %q as the source has it: %w", k.Name, err)
		}
		c.Standby.Source.Keyspaces[k.ID] = c.Named(k.Name).ID
	}
	return nil
}

// obstacle returns a dropped keyspace that must be gone before the standby can create k, or nil. The
// scheduler deletes all keys of a prefix keyspace, including those that the source has written since
// its own drop. So such a keyspace is an obstacle to every write, for which k is nil.
func obstacle(c *keyspace.Catalog, k *keyspace.Keyspace) *keyspace.Keyspace {
	for i := range c.Keyspaces {
		old := &c.Keyspaces[i]
		if old.Dropped() && old.State != keyspace.Tombstone && (!old.V2() || k != nil && old.Name == k.Name) {
			return old
		}
	}
	return nil
}

// Pending returns a keyspace whose creation or drop must end before the follower writes, or nil.
func Pending(c, source *keyspace.Catalog) *keyspace.Keyspace {
	for i := range source.Keyspaces {
		k := &source.Keyspaces[i]
		switch own := counterpart(c, k.ID); {
		case own == nil:
			if old := obstacle(c, k); old != nil {
				return old
			}
			return k
		case own.State != k.State:
			return own
		}
	}
	return obstacle(c, nil)
}

// configure does not copy the time of a drop. The source may still undo that drop.
func configure(own, wanted *keyspace.Keyspace, permissions bool, now time.Time) {
	if own.State != wanted.State {
		own.State, own.StateChangedAt = wanted.State, now.Unix()
	}
	lifecycle.SetQuota(own, wanted.Quota, 0) // the scheduler's next step measures the keyspace
	own.Config = maps.Clone(wanted.Config)
	own.Grants = mirroredGrants(own.Grants, wanted.Grants, permissions)
}

// mirroredPorts opens the ports that the source's gateways have only in their configuration.
func mirroredPorts(c, source *keyspace.Catalog) keyspace.EtcdPorts {
	ports := source.EtcdPorts()
	for _, number := range slices.Sorted(maps.Keys(ports)) {
		if p := ports[number]; p.State == keyspace.PortConfigured {
			p.State = keyspace.PortOpen
			ports[number] = p
		}
	}
	ports.Merge(c.EtcdPorts())
	return ports
}
