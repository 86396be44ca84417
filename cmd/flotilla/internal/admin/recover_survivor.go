package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/internal/rpc/socketerr"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	ownServersTimeout = 10 * time.Second // for the responses of the host's own servers
	lostServerTimeout = 3 * time.Second  // a server that accepts no connection for this long is silent
	savedHeartbeatAge = 6 * time.Minute  // the database has a later heartbeat of each running store
)

// survivingHost is the host on which a recovery runs. All calls use its scheduler's certificate,
// which has every permission.
type survivingHost struct {
	folder    string
	name      string // of its scheduler
	storeAddr string

	singleProcess bool // flotilla server runs its roles

	clusterName string // from the scheduler's file, because the cluster has no leader to ask

	cluster                   *command.Cluster // names only its own scheduler
	web                       *http.Client
	api, peerPort, statusPort *admin.Client

	// These describe the time before the recovery.
	state      survivor.State
	store      raftstore.Status
	lostStores []survivor.Store
	rejecting  []string // the lost hosts that reject connections
}

// readHostFolder returns the configuration of a host's scheduler and store in either layout, and
// whether one process runs them.
func readHostFolder(folder string) (c serverconfig.Config, single bool, err error) {
	c = serverconfig.Default()
	apply := func(file string, target any) error {
		_, err := config.Layers{File: filepath.Join(folder, file)}.Apply(target)
		return err
	}

	if _, err := os.Stat(filepath.Join(folder, serverconfig.File)); err == nil {
		err = apply(serverconfig.File, &c)
		return c, true, err
	}
	err = cmp.Or(apply("scheduler.toml", &c.Scheduler), apply("store.toml", &c.Store))
	return c, false, err
}

func openSurvivingHost(folder string) (*survivingHost, error) {
	files, single, err := readHostFolder(folder)
	scheduler, store := files.Scheduler, files.Store
	if err == nil && !files.Runs(clusterconfig.Scheduler) {
		err = fmt.Errorf("the key roles in %s has no scheduler", filepath.Join(folder, serverconfig.File))
	}
	if err := cmp.Or(err, scheduler.Security.Validate()); err != nil {
		return nil, command.Advise(command.BadConfig(err),
			"run the command as root on a host with a scheduler; in a rehearsal, name that host's folder")
	}
	if scheduler.PeerURLs == "" {
		return nil, command.NotMet("this scheduler has no peer-urls, so it is the only one: " +
			"use flotilla recover quorum for lost stores, and flotilla scheduler --recover-cluster-id for a lost directory")
	}

	clientURL := cmp.Or(scheduler.AdvertiseClientURLs, scheduler.ClientURLs)
	h := &survivingHost{
		folder: folder, singleProcess: single, name: scheduler.Name, storeAddr: cmp.Or(store.Server.AdvertiseAddr, store.Server.Addr),
		cluster: command.ClusterAt(clientURL, scheduler.Security), clusterName: cmp.Or(scheduler.ClusterName, "at "+clientURL),
	}
	web, scheme, err := h.cluster.HTTPClient()
	if err != nil {
		return nil, err
	}

	status := cmp.Or(store.Server.AdvertiseStatusAddr, store.Server.StatusAddr)
	if network.IsWildcard(status) {
		status = samePortOn(hosts.NameOf(h.storeAddr), status)
	}
	at := func(url string) *admin.Client { return admin.NewClient(strings.TrimSuffix(url, "/"), web.Do) }
	h.web, h.api, h.statusPort = web, at(clientURL), at(scheme+"://"+status)
	h.peerPort = at(cmp.Or(scheduler.AdvertisePeerURLs, scheduler.PeerURLs))
	return h, nil
}

func samePortOn(host, addr string) string {
	_, port, _ := net.SplitHostPort(addr) // without a port, the dial reports the error
	return net.JoinHostPort(host, port)
}

func (h *survivingHost) request() survivor.Request { return h.state.Request(h.store.ClusterID) }

// examine asks the host's own servers what they know.
func (h *survivingHost) examine(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ownServersTimeout)
	defer cancel()

	// They may have been started a moment ago.
	role := "scheduler"
	err := stepRetries.Do(ctx, func() error {
		_, err := h.peerPort.Do(ctx, http.MethodGet, survivor.Route, nil, &h.state)
		return err
	})
	if err == nil {
		role = "store"
		err = stepRetries.Do(ctx, func() error { return h.readStore(ctx) })
	}

	unit := "flotilla-" + role
	if h.singleProcess {
		unit = "flotilla-server"
	}

	const emptyIt = "stop the scheduler, move its data directory away, start it, and run the command again"
	switch {
	case err != nil:
		return command.Advise(errcode.New(errcode.Unavailable, fmt.Sprintf("this host's %s does not respond: %v", role, err)),
			"systemctl restart "+unit+", and run the command again")
	case h.state.Cluster != 0 && h.state.Cluster != h.store.ClusterID:
		return command.NotMet(fmt.Sprintf("the store belongs to cluster %d, and the scheduler to cluster %d: %s", h.store.ClusterID, h.state.Cluster, emptyIt))
	case h.state.Cluster != 0 && len(h.state.Others) > 0 && h.hasUnknownStores():
		return command.NotMet("the scheduler has missed so much that it does not know all stores: " + emptyIt)
	}
	return nil
}

func (h *survivingHost) readStore(ctx context.Context) error {
	_, err := h.statusPort.Do(ctx, http.MethodGet, "/status", nil, &h.store)
	if err == nil && h.store.ClusterID == 0 {
		return errors.New("it has not opened any data")
	}
	return err
}

// hasUnknownStores reports whether the store's regions name a store that the scheduler lacks.
func (h *survivingHost) hasUnknownStores() bool {
	unknown := func(m raftstore.Member) bool {
		return !slices.ContainsFunc(h.state.Stores, func(s survivor.Store) bool { return s.ID == m.Store })
	}
	return slices.ContainsFunc(h.store.Regions, func(r raftstore.RegionStatus) bool { return slices.ContainsFunc(r.Members, unknown) })
}

// storeSilentSince returns the store's last heartbeat if the cluster ran long after it, or else zero.
func (h *survivingHost) storeSilentSince() time.Time {
	for _, s := range h.state.Stores {
		if s.ID == h.store.StoreID && h.state.LastWrite.Sub(s.LastHeartbeat) > savedHeartbeatAge {
			return s.LastHeartbeat
		}
	}
	return time.Time{}
}

// findLostStores takes the stores for lost that are silent, or on the host of another scheduler.
func (h *survivingHost) findLostStores(ctx context.Context) {
	var others []survivor.Store
	var addrs []string
	for _, s := range h.state.Stores {
		if !s.Removed && s.Addr != "" && s.ID != h.store.StoreID {
			others, addrs = append(others, s), append(addrs, s.Addr)
		}
	}

	withScheduler := h.otherHosts(h.schedulerAddrs())
	for i, err := range dialEach(ctx, addrs) {
		if err != nil || slices.Contains(withScheduler, hosts.NameOf(addrs[i])) {
			h.lostStores = append(h.lostStores, others[i])
		}
	}
}

func (h *survivingHost) schedulerAddrs() (addrs []string) {
	for _, m := range h.state.Others {
		addrs = append(addrs, m.Addrs...)
	}
	return addrs
}

func (h *survivingHost) lostAddrs() []string {
	addrs := h.schedulerAddrs()
	if h.state.Cluster == 0 { // the scheduler knows no stores
		for _, host := range h.otherHosts(addrs) {
			addrs = append(addrs, samePortOn(host, h.storeAddr))
		}
	}

	for _, s := range h.lostStores {
		addrs = append(addrs, s.Addr)
	}
	return addrs
}

func (h *survivingHost) lostHosts() []string { return hostsIn(h.lostAddrs()) }

func (h *survivingHost) otherHosts(addrs []string) []string {
	return slices.DeleteFunc(hostsIn(addrs), func(host string) bool { return host == hosts.NameOf(h.storeAddr) })
}

func hostsIn(addrs []string) (names []string) {
	for _, addr := range addrs {
		names = append(names, hosts.NameOf(addr))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (h *survivingHost) checkSchedulersSilent(ctx context.Context) error {
	return h.checkSilent(ctx, h.schedulerAddrs(), "if that scheduler has lost its data, stop it; otherwise see flotilla status")
}

func (h *survivingHost) checkHostsSilent(ctx context.Context) error {
	return h.checkSilent(ctx, h.lostAddrs(), "start all services there, and see flotilla status; "+
		"if only schedulers are lost, use flotilla recover schedulers; if only stores, flotilla recover quorum")
}

// checkSilent returns an error if an address accepts a connection. Even a server that hangs, or whose
// certificate has expired, still has its data.
func (h *survivingHost) checkSilent(ctx context.Context, addrs []string, advice string) error {
	var rejecting []string
	for i, err := range dialEach(ctx, addrs) {
		switch {
		case err == nil:
			return command.Advise(command.NotMet(fmt.Sprintf("%s is not lost, because it responds at %s", hosts.NameOf(addrs[i]), addrs[i])), advice)
		case errors.Is(err, socketerr.ConnRefused):
			rejecting = append(rejecting, addrs[i])
		}
	}

	h.rejecting = hostsIn(rejecting)
	return ctx.Err() // an interrupted dial proves nothing
}

// dialEach returns the error of a connection to each address.
func dialEach(ctx context.Context, addrs []string) []error {
	ctx, cancel := context.WithTimeout(ctx, lostServerTimeout)
	defer cancel()

	dialer := network.HTTPClient(nil).Transport.(*http.Transport) // it connects as the servers do
	errs := make([]error, len(addrs))

	var dials sync.WaitGroup
	for i, addr := range addrs {
		dials.Go(func() {
			var conn net.Conn
			if conn, errs[i] = dialer.DialContext(ctx, "tcp", addr); errs[i] == nil {
				_ = conn.Close() // nothing was sent
			}
		})
	}
	dials.Wait()
	return errs
}
