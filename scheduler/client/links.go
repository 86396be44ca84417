package client

import (
	"cmp"
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/security"
)

// lastReportTimeout is how long a scheduler that does not respond delays a gateway's shutdown.
const lastReportTimeout = time.Second

// LinkSource is the process whose links ReportLinks reports. Either Store or Gateway is set.
type LinkSource struct {
	Store   uint64 // the store's id
	Gateway string // the gateway's host:port, which must differ from that of other gateways

	// MetricsAddr is the host:port at which other machines reach a gateway's metrics. Config is a
	// JSON object with the keys of its configuration that should be the same on all gateways.
	MetricsAddr string
	Config      []byte

	// Etcd has the host:port at which a gateway serves etcd's API, by the name of the keyspace.
	Etcd map[string]string

	// EtcdState, if set, replaces Etcd for a gateway whose ports change. It must not block, and returns
	// the same pointer until they do.
	EtcdState func() *EtcdState

	// EtcdFormat is the newest format of such keyspaces that the gateway reads.
	EtcdFormat uint64

	// UnreachableStores, if set, returns the ids of the stores that the process cannot reach. It is
	// called about once a second and must not block. A store that responds again must leave the
	// result within three seconds, or its restart is shown as a broken link.
	UnreachableStores func() []uint64

	// ReachedLimits, if set, returns the limits of a gateway that applications have reached lately. It
	// must not block.
	ReachedLimits func() []ReachedLimit

	// Usage, if set, returns what a gateway has served and rejected, in a form that only Flotilla's
	// gateway writes. It must not block.
	Usage func() []byte

	// Stopping, if set, is called when ReportLinks' context has ended. If it returns true, a last
	// report says that the gateway stops in order. That takes up to a second.
	Stopping func() bool
}

// ReachedLimit says that a gateway has rejected or ended something of an application.
type ReachedLimit struct {
	Application string
	Limit       string // as in the metric flotilla_gateway_limited_total
}

// EtcdState describes a gateway's ports of etcd's API.
type EtcdState struct {
	Addrs map[string]string // as LinkSource.Etcd

	// ClusterPorts has the keyspaces whose ports the gateway has from the cluster. The value is empty,
	// or says why the port cannot be opened.
	ClusterPorts map[string]string
	PortOffset   int // added to each of those ports

	Stopped []string // the keyspaces that must be restored or rebuilt
	Undoing []string // those among them that only wait for the end of an undo
}

// ReportLinks checks the links of a store or a gateway to all schedulers, and tells the leader
// about broken ones, for its findings. It returns when ctx ends or the client is closed.
func (c *Client) ReportLinks(ctx context.Context, from LinkSource) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()

	conns := storeconn.New(storeconn.Options{Dial: c.members.dialOptions(c.members.creds.Clone())})
	defer conns.Close()

	var sent *EtcdState
	expiresSoon := cmp.Or(c.o.TLS, new(security.TLS)).Internal().ExpiresSoon()
	send := func(ctx context.Context, r *schedulerpb.ReportLinksRequest) {
		if from.EtcdState != nil {
			sent = from.EtcdState()
			from.Etcd, r.ClusterPorts, r.EtcdPortOffset = sent.Addrs, sent.ClusterPorts, int32(sent.PortOffset)
			r.StoppedKeyspaces, r.UndoingKeyspaces = sent.Stopped, sent.Undoing
		}
		if from.ReachedLimits != nil {
			for _, l := range from.ReachedLimits() {
				r.ReachedLimits = append(r.ReachedLimits, &schedulerpb.ReachedLimit{Application: l.Application, Limit: l.Limit})
			}
		}
		if from.Usage != nil {
			r.Usage = from.Usage()
		}
		if from.Gateway != "" { // a store says all this in its registration and its heartbeats
			own, authority := expiresSoon(c.o.Env.Now())
			r.CertificateExpiry, r.AuthorityExpiry = max(own.Unix(), 0), max(authority.Unix(), 0)
			r.Level = feature.Newest
		}
		c.sendLinks(ctx, from, r)
	}

	linkcheck.Reporter{
		Schedulers: func(ctx context.Context) (clientPorts, peerPorts []uint64) {
			return linkcheck.ClientPorts(ctx, conns, c.tracker.membersToCheck()), nil
		},
		Stores:  from.UnreachableStores,
		Send:    send,
		Changed: func() bool { return from.EtcdState != nil && from.EtcdState() != sent },
		Always:  from.Gateway != "",
		AtOnce:  len(from.Etcd) > 0 || from.EtcdState != nil,
		Env:     c.o.Env,
	}.Run(ctx)

	if from.Stopping != nil && from.Stopping() {
		limited, cancel := env.WithTimeout(c.ctx, c.o.Env, lastReportTimeout)
		defer cancel()
		send(limited, &schedulerpb.ReportLinksRequest{Stopping: true})
	}
}

// sendLinks makes one attempt. A leader of an earlier release rejects the report.
func (c *Client) sendLinks(ctx context.Context, from LinkSource, r *schedulerpb.ReportLinksRequest) {
	l, err := c.tracker.leader(ctx)
	if err == nil {
		r.MetricsAddr, r.Config = from.MetricsAddr, from.Config
		r.ClusterId, r.FromStore, r.FromGateway = c.ClusterID(), from.Store, from.Gateway
		r.Etcd, r.EtcdFormat = from.Etcd, from.EtcdFormat
		_, err = schedulerpb.NewSchedulerClient(l.conn).ReportLinks(ctx, r)
	}
	if err != nil {
		c.o.Logger.Debug("broken links were not reported", "err", err)
	}
}
