package member

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Options connect a Member to its scheduler.
type Options struct {
	Config Config
	Dir    *Dir // the caller closes it after the member

	ClientURL  string       // where clients dial this scheduler
	ClientAddr string       // where it listens to them
	HTTP       *http.Client // calls the client ports of the other members

	Env    env.Env
	Logger *slog.Logger

	// Guard, if set, wraps the handler of the peer port.
	Guard func(http.Handler) http.Handler

	// Recovery, if set, makes this member the only one of its cluster.
	Recovery *survivor.Request

	// Go runs a task in the background. The caller waits for all tasks before it calls Close.
	Go func(task func())

	// Fail receives an error that ends the member.
	Fail func(error)

	// Run is the scheduler's own work. It is called in a task once etcd has applied its log, and its
	// error goes to Fail.
	Run func() error

	// NoSync and WrapKV are for tests. NoSync keeps etcd from syncing its files. WrapKV, if set,
	// replaces the database that KV returns.
	NoSync bool
	WrapKV func(storage.KV) storage.KV
}

// Member is the etcd member of one scheduler. Only Start, Close, DatabaseFull and NoMajority may be
// called before Options.Run has begun. All methods but Start and Close are safe for concurrent use.
type Member struct {
	options Options
	config  Config
	dir     *Dir
	env     env.Env
	log     *slog.Logger

	ctx  context.Context           // ends the tasks
	etcd atomic.Pointer[localEtcd] // nil until etcd has started

	peerClient *http.Client // calls the peer ports of the other members; nil until Start
}

// New returns a member whose tasks end with ctx. Nothing runs before Start.
func New(ctx context.Context, o Options) *Member {
	return &Member{options: o, config: o.Config, dir: o.Dir, env: o.Env, log: o.Logger, ctx: ctx}
}

// Start starts etcd. A member with a peer port and without data must ask the others first, and
// does so in the background.
func (m *Member) Start() error {
	if err := m.dir.removeUnusedEtcd(); err != nil {
		return err
	}
	if removed, _ := m.dir.Has(removedFile); removed {
		return m.removed()
	}
	if err := m.beginRecovery(); err != nil {
		return err
	}
	if err := m.openPeerClient(); err != nil {
		return err
	}

	c, begin := m.config, m.foundAlone
	switch fresh := !m.dir.hasData(); {
	case fresh && c.Join != "":
		begin = m.join
	case fresh && len(c.otherFounders()) > 0:
		begin = m.foundOrJoin
	case fresh && m.dir.joining():
		return m.unfinishedJoin()
	case c.Join != "":
		m.log.Info("join is ignored: this member stays in the cluster of its data directory", "dir", c.DataDir)
		c.InitialCluster = ""
		return m.openEtcd(&c)
	case !fresh || c.single():
		return m.openEtcd(&c)
	}
	if c.RecoverClusterID != 0 && (c.Join != "" || strings.Contains(c.InitialCluster, ",")) {
		m.log.Warn("this member waits for other members; to recover the cluster with it alone, " +
			"empty its data directory, and start it without join and initial-cluster (--join= --initial-cluster=)")
	}
	port, err := m.openWaitingPort()
	if err != nil {
		return err
	}
	m.task(func() error { return begin(port) })
	return nil
}

// openEtcd starts etcd and the tasks that need it.
func (m *Member) openEtcd(c *Config) error {
	e, err := m.startEtcd(c)
	if err != nil {
		return err
	}
	if e.kv = storage.NewEtcd(e.client); m.options.WrapKV != nil {
		e.kv = m.options.WrapKV(e.kv)
	}
	m.etcd.Store(e)
	switch {
	case e.Server.IsIDRemoved(e.id()):
		return m.removed()
	case c.single() && len(e.otherVoters()) > 0:
		return &complaint.Bad{Of: "scheduler", Key: "peer-urls", Why: "must be set, because this member's cluster has other members"}
	}
	m.task(m.watchEtcd)
	m.options.Go(m.watchQuota)
	if !c.single() {
		m.task(mover{m, e}.keepPeerURL)
	}
	m.task(m.run)
	return nil
}

// task runs f in the background. Its error ends the member.
func (m *Member) task(f func() error) {
	m.options.Go(func() {
		if err := f(); err != nil {
			m.options.Fail(err)
		}
	})
}

// watchEtcd ends the member when etcd ends inside it.
func (m *Member) watchEtcd() error {
	e := m.etcd.Load()
	select {
	case err := <-e.Err():
		return errors.Wrap(err, "etcd failed")
	case <-e.Server.StopNotify(): // it has no other reason to stop by itself
		err := m.removed()
		if m.peerConfirmsRemoval(e.id(), m.List()) {
			err = m.MarkRemoved()
		}
		_ = m.env.Sleep(m.ctx, time.Second) // the response to the removal may pass through this member
		return err
	case <-m.ctx.Done():
		return nil
	}
}

// run begins the scheduler's work when etcd is ready.
func (m *Member) run() error {
	if err := m.etcd.Load().awaitReady(m.ctx); err != nil {
		return err
	}
	if err := m.dir.markJoined(); err != nil {
		return err
	}
	return m.options.Run()
}

// Close stops etcd, if it was started. All tasks must have ended.
func (m *Member) Close() {
	if e := m.etcd.Load(); e != nil {
		e.close()
	}
	if m.peerClient != nil {
		m.peerClient.CloseIdleConnections()
	}
}

// api returns a client of the HTTP routes at another member's client URL.
func (m *Member) api(url string) *admin.Client {
	return admin.NewClient(strings.TrimSuffix(url, "/"), m.options.HTTP.Do)
}
