package server

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The section new-cluster is stored in the transaction that gives the cluster its id. So it applies
// exactly once, and before any member leads. A new store reads the kind before it has an id, and
// serves no client until it has the catalog.

// maxBackupUsers keeps the first catalog far below its limit.
const maxBackupUsers = 100

func (c *Config) checkNewCluster(bad *complaint.List) {
	n := c.NewCluster
	bad.When(!slices.Contains([]kind.Kind{"", kind.Transactional, kind.Raw}, kind.Kind(n.Kind)),
		"new-cluster.kind", "%q is not transactional or raw", n.Kind)
	bad.When(n.Permissions && !caller.Secured(&c.Security), "new-cluster.permissions",
		"true needs TLS and the names of the roles: set security.ca-path, cert-path, key-path, "+
			"cert-admin-cn, cert-peer-cn and cert-scheduler-cn")

	bad.When(len(n.BackupUsers) > maxBackupUsers, "new-cluster.backup-users",
		"names %d users, and %d are allowed", len(n.BackupUsers), maxBackupUsers)
	for _, user := range n.BackupUsers {
		if err := access.CheckUser(user); err != nil {
			bad.Add("new-cluster.backup-users", "%v", err)
		}
	}
}

// access returns the permissions with which the cluster begins.
func (n NewClusterConfig) access() keyspace.Access {
	users := slices.Sorted(slices.Values(n.BackupUsers))
	return keyspace.Access{Enabled: n.Permissions, Backup: slices.Compact(users)}
}

// text is equal for sections with the same effect, and empty for one without any. Members of
// different releases compare it.
func (n NewClusterConfig) text() string {
	if n.Kind == "" && !n.Permissions && len(n.BackupUsers) == 0 {
		return ""
	}
	return fmt.Sprintf("%q %t %q", n.Kind, n.Permissions, n.access().Backup)
}

// newClusterState returns the writes that put feature.Floor in force and apply the section
// new-cluster. It first marks the data directory, so that a release which would misread them rejects it.
func (s *Server) newClusterState() ([]storage.Op, error) {
	n := s.config.NewCluster
	state := []storage.Op{storage.Put(storage.LevelPath, storage.EncodeNumber(feature.Floor))}
	if n.Kind != "" {
		state = append(state, storage.Put(storage.KindPath, []byte(n.Kind)))
	}
	if n.Permissions || len(n.BackupUsers) > 0 {
		first := &keyspace.Catalog{Revision: 1, Kind: kind.Kind(n.Kind), Access: n.access()}
		state = append(state, catalog.InitialState(first)...)
	}
	return state, s.markLevel(feature.Floor)
}
