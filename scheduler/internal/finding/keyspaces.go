package finding

import (
	"math"
	"strings"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Keyspace describes an enabled keyspace that has a quota of bytes.
type Keyspace struct {
	Name         string
	Bytes, Quota uint64
	Full         bool
}

// catalog observes that the scheduler does not know the keyspaces and rights.
func (o *observer) catalog() {
	switch {
	case !o.CatalogUnknown:
	case o.CatalogLost:
		o.add(keyspacesUnknown, theCluster, "flotilla keyspace accept-loss",
			"all clients are rejected, because no running store has a copy of the keyspaces and permissions; start a store that has one, or accept their loss")
	default:
		o.add(keyspacesUnknown, theCluster, "flotilla store list",
			"the scheduler waits for the stores' copies of the keyspaces and permissions, and clients cannot connect; start the stores that are down")
	}
}

// keyspaces observes the keyspaces that use at least nine tenths of their quota.
func (o *observer) keyspaces() {
	if !o.serves() { // no application puts keys, and quotas do not bind a follower
		return
	}

	size := func(bytes uint64) string { return quantity.Size(min(bytes, math.MaxInt64)).Rounded() }
	for _, k := range o.Keyspaces {
		kind, effect := keyspaceFull, "rejects puts"
		if !k.Full {
			kind, effect = keyspaceNearlyFull, "will reject puts when it exceeds that quota"
		}
		word := k.Name
		if strings.HasPrefix(word, "-") { // it would be read as a flag
			word = "NAME"
		}
		if k.Full || k.Bytes >= k.Quota-k.Quota/10 {
			o.add(kind, admin.Subject{Kind: admin.SubjectKeyspace, ID: k.Name}, "flotilla keyspace show "+word,
				"keyspace %s holds about %s with a quota of %s, and %s; raise the quota, or delete data", k.Name, size(k.Bytes), size(k.Quota), effect)
		}
	}
}
