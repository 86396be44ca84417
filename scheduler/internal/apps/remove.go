package apps

import (
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
)

// Remove implements admin.Client.RemoveApp. It is one change of the catalog, so nobody can be granted
// a keyspace between the check and its drop. After an error, c is not valid.
func Remove(c *keyspace.Catalog, req admin.RemoveAppRequest, now time.Time) (*admin.RemovedApp, error) {
	if req.Name == "" {
		return nil, invalid("the request names no application")
	}
	for _, name := range req.Drop {
		if err := drop(c, name, req.Name, now); err != nil {
			return nil, err
		}
	}

	removed, ports := &admin.RemovedApp{Name: req.Name}, c.EtcdPorts()
	for i := range c.Keyspaces {
		k := &c.Keyspaces[i]
		if k.Grants[req.Name] == "" {
			continue
		}

		delete(k.Grants, req.Name)
		if k.Dropped() {
			removed.Dropped = append(removed.Dropped, k.Name)
		} else {
			removed.Kept = append(removed.Kept, k.Name)
		}

		if p := ports.Of(k.Name); p.Number != 0 && len(k.Grants) == 0 {
			if p.State == keyspace.PortOpen {
				removed.ClosedPorts = append(removed.ClosedPorts, admin.EtcdPort{Keyspace: k.Name, Port: p.Number})
			}
			p.State = keyspace.PortClosed
			ports.Set(p)
		}
	}
	c.SetEtcdPorts(ports)

	isUser := func(user string) bool { return user == req.Name }
	delete(c.Access.Outside, req.Name)
	c.Access.Hold = slices.DeleteFunc(c.Access.Hold, isUser)
	c.Access.Backup = slices.DeleteFunc(c.Access.Backup, isUser)
	c.Access.DeleteTokens(func(t keyspace.Token) bool { return isUser(t.User) })
	return removed, nil
}

// drop drops a keyspace that belongs to one user alone.
func drop(c *keyspace.Catalog, name, user string, now time.Time) error {
	k := c.Named(name)
	if k == nil || k.Grants[user] != keyspace.Write {
		return notMet("application %.80q may not write keyspace %.80q, and so cannot drop it: omit --drop-keyspace", user, name)
	}

	for _, other := range slices.Sorted(maps.Keys(k.Grants)) {
		if other != user {
			return notMet("application %q also uses keyspace %s: remove it first, or omit --drop-keyspace", other, name)
		}
	}
	return lifecycle.Drop(c, k, now, lifecycle.DropDelay)
}
