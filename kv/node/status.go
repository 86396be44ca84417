package node

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/internal/rpc/browser"
	"github.com/flotillakv/flotilla/kv/internal/level"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/raftstore"
)

// serveStatus opens the status port. It serves before anything else, so that a liveness probe
// does not restart a store that is only waiting.
func (n *Node) serveStatus() (err error) {
	if n.config.Server.StatusAddr == "" {
		return nil
	}
	if n.status, err = probe.Listen(n.config.Server.StatusAddr, &n.config.Security, n.statusHandler(), n.base); err != nil {
		return errors.Wrap(err, "server.status-addr")
	}
	n.tasks.Go(func() {
		if err := n.status.Serve(); err != nil && n.ctx.Err() == nil {
			n.fail(errors.Wrap(err, "serve status"))
		}
	})
	return nil
}

func (n *Node) statusHandler() http.Handler {
	handler := server.NewStatus(server.StatusOptions{
		Gatherer: n.registry,
		Live:     n.live,
		Ready:    n.checks,
		Status:   func() any { return n.regions() },
		Config:   n.configPage,

		Configure: n.settings.change,
		Discard:   n.discard,
		Compact:   n.compact,

		Logger: n.base,
	})
	c := &n.config.Server
	return browser.GuardHost(n.guard().Handler(handler), n.config.Security.Enabled(), c.Addr, c.AdvertiseAddr, c.StatusAddr, c.AdvertiseStatusAddr)
}

// configPage returns the configuration in force under the names of its file.
func (n *Node) configPage() any {
	names := make(map[string]any)
	text, err := toml.Marshal(n.settings.inForce())
	if err == nil {
		err = toml.Unmarshal(text, &names)
	}
	if err != nil {
		n.base.Error("configuration cannot be shown", "err", err)
	}
	return server.ConfigPage(names)
}

// StatusAddr returns the address of the status port, empty if it is disabled.
func (n *Node) StatusAddr() string { return n.status.Addr() }

func (n *Node) advertisedStatus() string {
	if a := n.config.Server.AdvertiseStatusAddr; a != "" {
		return a
	}
	if _, port, err := net.SplitHostPort(n.StatusAddr()); err == nil && network.IsWildcard(n.StatusAddr()) {
		host, _, _ := net.SplitHostPort(n.Addr()) // it has been validated
		return net.JoinHostPort(host, port)
	}
	return n.StatusAddr()
}

// regions returns the store's status; empty before it is open.
func (n *Node) regions() (status raftstore.Status) {
	if s := n.opened.Load(); s != nil {
		status = s.Status()
	}
	return status
}

// discard gives up a replica that waits for an operator.
func (n *Node) discard(ctx context.Context, region uint64) error {
	s := n.opened.Load()
	if s == nil {
		return errors.New("the store has not opened its regions yet")
	}
	return s.Discard(ctx, region)
}

func (n *Node) live() []probe.Check {
	c := probe.Check{Name: "storage", OK: true}
	if s := n.opened.Load(); s != nil && s.Failure() != nil {
		c.OK, c.What = false, s.Failure().Error()
	}
	return []probe.Check{c}
}

// Ready reports whether the store may get requests, and another one be stopped.
func (n *Node) Ready() bool {
	for _, c := range n.checks() {
		if !c.OK {
			return false
		}
	}
	return true
}

func (n *Node) checks() []probe.Check {
	registered := probe.Check{Name: "registered", OK: n.registered.Load(), What: "the scheduler knows this store"}
	if !registered.OK {
		registered.What = "the scheduler is not reached; a store that had regions serves them all the same"
	}
	checks := append(n.live(), registered, probe.Check{Name: "joined", OK: n.joined.Load(), What: "the cluster has its first region"})
	switch {
	case n.opened.Load() == nil:
	case !n.level.AtFloor():
		checks = append(checks, probe.Check{Name: "level", What: level.BelowFloor})
	case n.catalog.Index() == nil:
		checks = append(checks, probe.Check{Name: "catalog", What: "the store waits for the scheduler's catalog of keyspaces and rights"})
	}
	if s := n.opened.Load(); s != nil && s.LacksScheduler() {
		checks = append(checks, probe.Check{Name: "scheduler", What: "other stores reach the scheduler, and this one does not: check the network"})
	}
	checks = append(checks, n.readiness.Checks(n.regions().Regions, time.Now())...)
	return append(checks, probe.Check{Name: "draining", OK: !n.stopping.Load(), What: "a store that stops is not ready"})
}

// oneWay reports whether this store has a Raft stream to another one, but none from it.
func (n *Node) oneWay(store uint64) bool {
	return n.transport.SendsTo(store) && !n.server.ReceivesFrom(store)
}
