package etcdapi

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// rule says how the calls of a method are admitted.
type rule struct {
	name  string         // in metrics
	right keyspace.Right // a Txn that may write needs more
	waits bool           // it has no timeout, and ends when its caller is no longer allowed
}

const keepAliveName = "lease_keep_alive"

// rules has every method that is served.
var rules = map[string]rule{
	"/etcdserverpb.KV/Range":       {"range", keyspace.Read, false},
	"/etcdserverpb.KV/RangeStream": {"range_stream", keyspace.Read, true},
	"/etcdserverpb.KV/Put":         {"put", keyspace.Write, false},
	"/etcdserverpb.KV/DeleteRange": {"delete_range", keyspace.Write, false},
	"/etcdserverpb.KV/Txn":         {"txn", keyspace.Read, false},
	"/etcdserverpb.KV/Compact":     {"compact", keyspace.Write, false},
	"/etcdserverpb.Watch/Watch":    {"watch", keyspace.Read, true},

	"/etcdserverpb.Lease/LeaseGrant":      {"lease_grant", keyspace.Write, false},
	"/etcdserverpb.Lease/LeaseRevoke":     {"lease_revoke", keyspace.Write, false},
	"/etcdserverpb.Lease/LeaseKeepAlive":  {keepAliveName, keyspace.Write, true},
	"/etcdserverpb.Lease/LeaseTimeToLive": {"lease_time_to_live", keyspace.Read, false},
	"/etcdserverpb.Lease/LeaseLeases":     {"lease_list", keyspace.Read, false},

	"/v3lockpb.Lock/Lock":             {"lock", keyspace.Write, true},
	"/v3lockpb.Lock/Unlock":           {"unlock", keyspace.Write, false},
	"/v3electionpb.Election/Campaign": {"campaign", keyspace.Write, true},
	"/v3electionpb.Election/Proclaim": {"proclaim", keyspace.Write, false},
	"/v3electionpb.Election/Resign":   {"resign", keyspace.Write, false},
	"/v3electionpb.Election/Leader":   {"leader", keyspace.Read, false},
	"/v3electionpb.Election/Observe":  {"observe", keyspace.Read, true},

	"/etcdserverpb.Cluster/MemberList":     {"member_list", keyspace.Read, false},
	"/etcdserverpb.Maintenance/Status":     {"status", keyspace.Read, false},
	"/etcdserverpb.Maintenance/Alarm":      {"alarm", keyspace.Read, false},
	"/etcdserverpb.Maintenance/Defragment": {"defragment", keyspace.Read, false},
	"/etcdserverpb.Maintenance/Snapshot":   {"snapshot", keyspace.Read, true},
	"/etcdserverpb.Auth/AuthStatus":        {"auth_status", keyspace.Read, false},
	"/etcdserverpb.Auth/Authenticate":      {"authenticate", keyspace.Read, false},
	"/grpc.health.v1.Health/Check":         {"health", keyspace.Read, false},
	"/grpc.health.v1.Health/Watch":         {"health_watch", keyspace.Read, true},
}

// method is a served method of one endpoint. Both transports call its generated handler.
type method struct {
	rule
	service any
	unary   grpc.MethodHandler // nil for a stream
	stream  grpc.StreamHandler
	duplex  bool // the client may send any number of requests, at any time

	succeeded func() prometheus.Counter
	durations func() prometheus.Observer
}

// RegisterService implements grpc.ServiceRegistrar. It leaves out the methods that have no rule.
func (e *endpoint) RegisterService(desc *grpc.ServiceDesc, service any) {
	add := func(name string, m *method) {
		name = "/" + desc.ServiceName + "/" + name
		if r, served := rules[name]; served {
			m.rule, m.service = r, service
			e.addMetrics(m)
			e.methods[name] = m
		}
	}

	for _, m := range desc.Methods {
		add(m.MethodName, &method{unary: m.Handler})
	}
	for _, s := range desc.Streams {
		add(s.StreamName, &method{stream: s.Handler, duplex: s.ClientStreams})
	}
}

// notServed returns the error of a method that has no rule.
func notServed(name string) error {
	advice := "this port serves etcd's keys, watches, leases, locks and elections"
	switch {
	case strings.HasPrefix(name, "/etcdserverpb.Auth/"):
		advice = "manage users with flotilla app, and their permissions and passwords with flotilla access"
	case strings.HasPrefix(name, "/etcdserverpb.Cluster/"), name == pb.Maintenance_MoveLeader_FullMethodName:
		advice = "the members are gateways, which have no leader and can simply be started and stopped"
	case strings.HasPrefix(name, pb.Maintenance_Hash_FullMethodName):
		advice = "the members are gateways, which have no copies of the data to compare"
	}
	return status.Errorf(codes.Unimplemented, "flotilla: %.100s is not served: %s", name, advice)
}
