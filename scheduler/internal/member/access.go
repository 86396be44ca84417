package member

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// This file is what the scheduler sees of a running etcd.

// Info describes a member of the cluster.
type Info struct {
	ID         uint64
	Name       string
	PeerURLs   []string
	ClientURLs []string // empty until the member has started
	Learner    bool     // it is joining, and has no vote
}

// ID returns the id of this member.
func (m *Member) ID() uint64 { return m.etcd.Load().id() }

// Leader returns the id of etcd's leader, or 0 if this member knows none.
func (m *Member) Leader() uint64 { return uint64(m.etcd.Load().Server.Leader()) }

// List returns the members that this one's copy of the database knows.
func (m *Member) List() (members []Info) {
	for _, x := range m.etcd.Load().Server.Cluster().Members() {
		members = append(members, Info{ID: uint64(x.ID), Name: x.Name, PeerURLs: x.PeerURLs, ClientURLs: x.ClientURLs, Learner: x.IsLearner})
	}
	return members
}

// ClientURLs returns the client URLs of all members.
func (m *Member) ClientURLs() []string { return m.etcd.Load().Server.Cluster().ClientURLs() }

// KV returns the database.
func (m *Member) KV() storage.KV { return m.etcd.Load().kv }

// KVService returns etcd's gRPC service for keys. It checks no permissions.
func (m *Member) KVService() etcdserverpb.KVServer {
	return v3rpc.NewQuotaKVServer(m.etcd.Load().Server)
}

// ClusterService returns etcd's gRPC service for members. It checks no permissions.
func (m *Member) ClusterService() etcdserverpb.ClusterServer {
	return v3rpc.NewClusterServer(m.etcd.Load().Server)
}

// Etcd returns etcd's server and its client, with which a test does what no caller can.
func (m *Member) Etcd() (*etcdserver.EtcdServer, *clientv3.Client) {
	e := m.etcd.Load()
	return e.Server, e.client
}
