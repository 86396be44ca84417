package process

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/security"
)

// Cluster is a scheduler and stores, one process each.
type Cluster struct {
	Scheduler *Role     // the first member, if there are several
	Members   []*Member // nil with one scheduler
	Stores    []*Role
	Gateways  []*Gateway // see StartGateway
	Network   *Network   // nil if the stores talk to each other directly

	TLS *security.TLS // an administrator's certificate; nil without TLS

	offset    int // of its ports
	callers   callers
	junctions []*junction
}

// Role is a scheduler, a store or a gateway of a cluster. Its process changes when the role is
// started again; what the role is stays.
type Role struct {
	*Process
	Address string // of its gRPC service
	Status  string // address of its HTTP service

	zone      string
	secure    *http.Client // nil without TLS
	junctions []*junction  // in front of its ports
	pid       atomic.Int64 // for the junctions; 0 while a member is down

	settings []string // as key=value, which override the role's file in a Production
	together []*Role  // the roles of its process, if that is flotilla server
}

// ClusterOptions say what to start.
type ClusterOptions struct {
	Binary   string
	Dir      string // data, configuration files and logs
	Stores   int
	Replicas int    // of each region; 0 is one on every store
	Engine   string // of the stores; empty is the default
	Links    bool   // between the stores, see Network
	Still    bool   // nothing is balanced, see Cluster.StopBalancing
	Env      []string

	// Schedulers is the number of the scheduler's members, see Member. 0 is one without a peer port,
	// which Links needs.
	Schedulers int

	// StoreJunctions puts links in front of the stores' ports, as the members have them. See
	// Role.LinksFrom. It is the alternative to Links for several schedulers, and needs Linux.
	StoreJunctions bool

	// Zones are given to the stores in turn, and likewise to the members. See Cluster.DelayZones.
	Zones []string

	// RaftStore is what the section [raftstore] of each store says, in TOML.
	RaftStore string

	// StoreArgs, unless it is nil, returns the arguments of a store that is not `flotilla store`, and
	// reads no configuration file.
	StoreArgs func(dataDir, scheduler string, store *Role) []string

	// Certificates is nil for plaintext. With Links, the scheduler takes a gateway for a store.
	Certificates *Certificates
}

// StartCluster starts the processes and waits until every store is ready.
func StartCluster(ctx context.Context, o ClusterOptions) (*Cluster, error) {
	offset, err := FreeOffset(o.Stores)
	if err != nil {
		return nil, err
	}
	if o.Replicas == 0 {
		o.Replicas = o.Stores
	}
	c := &Cluster{offset: offset}
	if o.Certificates != nil {
		c.TLS = &o.Certificates.Admin
	}
	if err := c.startScheduler(o, offset); err != nil {
		return nil, errors.Join(err, c.Kill())
	}
	if err := c.startStores(o, offset); err != nil {
		return nil, errors.Join(err, c.Kill())
	}
	if err := c.waitReady(ctx); err != nil {
		return nil, errors.Join(err, c.Kill())
	}
	if o.Still {
		if err := c.StopBalancing(ctx); err != nil {
			return nil, errors.Join(err, c.Kill())
		}
	}
	return c, nil
}

// waitReady waits until every store is ready. It gives up when any process exits.
func (c *Cluster) waitReady(ctx context.Context) error {
	ctx, cancel := c.Watch(ctx)
	defer cancel()
	for _, store := range c.Stores {
		if err := store.WaitReady(ctx); err != nil {
			return cmp.Or(c.Exited(), err)
		}
	}
	return nil
}

func (c *Cluster) startScheduler(o ClusterOptions, offset int) error {
	if o.Schedulers > 0 {
		return c.startMembers(o, offset)
	}
	c.Scheduler = &Role{Address: Loopback(SchedulerPort + offset), Status: Loopback(SchedulerPort + 2 + offset)}
	config := fmt.Sprintf(schedulerConfig, o.Dir, "scheduler", o.scheme(), c.Scheduler.Address, c.Scheduler.Status, o.Replicas)
	return c.start(o, "scheduler", c.Scheduler, "scheduler", config)
}

// Endpoints returns the addresses at which clients reach the scheduler.
func (c *Cluster) Endpoints() (addresses []string) {
	if c.Members == nil {
		return []string{c.Scheduler.Address}
	}
	for _, m := range c.Members {
		addresses = append(addresses, m.Advertised())
	}
	return addresses
}

func (c *Cluster) startStores(o ClusterOptions, offset int) (err error) {
	engine := ""
	if o.Engine != "" {
		engine = fmt.Sprintf("engine = %q\n", o.Engine)
	}
	var roles []*Role
	var addresses []string
	for i := range o.Stores {
		role := &Role{Address: Loopback(StorePort + offset + i), Status: Loopback(StatusPort + offset + i), zone: o.zone(i)}
		roles, addresses = append(roles, role), append(addresses, role.Address)
	}
	if o.Links {
		network, err := newNetwork(c.Scheduler.Address, addresses, o.Certificates)
		if err != nil {
			return err
		}
		c.Network = network
	}
	for i, store := range roles {
		scheduler := strings.Join(c.Endpoints(), `", "`)
		if c.Network != nil {
			scheduler = c.Network.views[i].address()
		}
		name := fmt.Sprintf("store-%d", i+1)
		advertised := ""
		if o.StoreJunctions {
			if advertised, err = c.addStoreJunctions(store); err != nil {
				return err
			}
		}
		if o.StoreArgs != nil {
			args := o.StoreArgs(filepath.Join(o.Dir, name), scheduler, store)
			err = c.callers.start(store, Command{Name: name, Dir: o.Dir, Path: o.Binary, Args: args, Env: o.Env})
		} else {
			err = c.start(o, name, store, "store", fmt.Sprintf(storeConfig, o.Dir, name, engine, scheduler, store.Address, store.Status,
				advertised+store.zoneSetting("labels = { zone = %q }\n"), o.RaftStore))
		}
		if err != nil {
			return err
		}
		c.Stores = append(c.Stores, store)
	}
	return nil
}

const schedulerConfig = `data-dir = "%s/%s"
client-urls = "%s://%s"
status-addr = "%s"

[replication]
max-replicas = %d
`

const storeConfig = `[storage]
data-dir = "%s/%s"
%s
[pd]
endpoints = ["%s"]

[server]
addr = "%s"
status-addr = "%s"
%s
[raftstore]
%s
`

func (c *Cluster) start(o ClusterOptions, name string, role *Role, command, config string) (err error) {
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	file := filepath.Join(o.Dir, name+".toml")
	if err := os.WriteFile(file, []byte(config+o.securitySection(command)), 0o644); err != nil {
		return err
	}
	if c.TLS != nil {
		if role.secure, err = c.TLS.HTTPClient(slog.New(slog.DiscardHandler)); err != nil {
			return err
		}
	}

	// Tests turn permissions on themselves. An older release would reject this key in the file.
	env := append([]string{"FLOTILLA_NEW_CLUSTER_PERMISSIONS=false"}, o.Env...)
	return c.callers.start(role, Command{Name: name, Dir: o.Dir, Path: o.Binary, Args: []string{command, "--config", file}, Env: env})
}

// Split splits the only region of a new cluster at keys, which are as regions are bounded:
// encoded in a transactional cluster.
func (c *Cluster) Split(ctx context.Context, keys ...[]byte) error {
	if len(keys) == 0 {
		return nil
	}
	var id uint64
	regions := map[uint64]bool{}
	err := c.lookAtRegions(ctx, func(r Region) { id, regions[r.ID] = r.ID, true }) // a store may hold no replica
	if err == nil && len(regions) != 1 {
		err = fmt.Errorf("a new cluster has %d regions", len(regions))
	}
	if err != nil {
		return err
	}
	err = c.Scheduler.wait(ctx, "aware of a leader", func() error {
		var region struct{ Leader struct{ ID uint64 } }
		err := c.Scheduler.get(ctx, fmt.Sprint("/pd/api/v1/region/id/", id), &region)
		if err == nil && region.Leader.ID == 0 {
			err = errors.New("no leader has reported")
		}
		return err
	})
	if err != nil {
		return err
	}
	args := []string{"region", "split", fmt.Sprint(id)}
	for _, k := range keys {
		args = append(args, fmt.Sprintf("hex:%x", k))
	}
	if !mvcc.IsEncodedKey(keys[0]) {
		args = append(args, "--kind", "raw")
	}
	_, err = c.Run(ctx, args...)
	return err
}

// Run runs a command of the binary against the cluster, and returns its standard output.
func (c *Cluster) Run(ctx context.Context, args ...string) ([]byte, error) {
	return run(ctx, c.Scheduler.Path, args, c.Flags()...)
}

func run(ctx context.Context, binary string, args []string, flags ...string) ([]byte, error) {
	var stderr strings.Builder
	command := exec.CommandContext(ctx, binary, slices.Concat(args, flags)...)
	command.Stderr = &stderr

	out, err := command.Output()
	if err != nil {
		return out, fmt.Errorf("flotilla %.80s: %w: %s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return out, nil
}

// Roles are all roles that have been started, the scheduler first.
func (c *Cluster) Roles() []*Role {
	return slices.DeleteFunc(slices.Concat(c.schedulers(), c.Stores, c.gatewayRoles()), func(r *Role) bool { return r.Process == nil })
}

// Processes returns each process once, although it may run several roles.
func (c *Cluster) Processes() (all []*Process) {
	for _, r := range c.Roles() {
		if !slices.Contains(all, r.Process) {
			all = append(all, r.Process)
		}
	}
	return all
}

func (c *Cluster) schedulers() []*Role {
	all := []*Role{c.Scheduler}
	for _, m := range c.Members {
		all = append(all, m.Role)
	}
	return slices.DeleteFunc(slices.Compact(all), func(r *Role) bool { return r == nil || r.Process == nil })
}

// Kill ends all processes without warning.
func (c *Cluster) Kill() (err error) {
	for _, r := range c.Roles() {
		err = errors.Join(err, r.Kill())
	}
	if c.Network != nil {
		c.Network.close()
	}
	for _, j := range c.junctions {
		j.close()
	}
	return err
}

// Stop ends all processes politely, the scheduler last, each within the limit.
func (c *Cluster) Stop(limit time.Duration) (err error) {
	for _, r := range slices.Concat(c.gatewayRoles(), c.Stores, c.schedulers()) {
		err = errors.Join(err, r.Stop(limit))
	}
	return err
}

// CPU is what all processes have used so far.
func (c *Cluster) CPU() (total time.Duration, err error) {
	for _, p := range c.Processes() {
		used, err := p.CPU()
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}

// Restart starts the role again, after its process has ended, and with it the other roles of that process.
func (r *Role) Restart() error {
	p, err := r.Again()
	if err == nil {
		r.runsIn(p)
	}
	return err
}

func (r *Role) runsIn(p *Process) {
	for _, each := range append([]*Role{r}, r.together...) {
		each.Process = p
		each.pid.Store(int64(p.PID()))
	}
}

// WaitReady waits until the role's /readyz says so.
func (r *Role) WaitReady(ctx context.Context) error {
	return r.wait(ctx, "ready", func() error { return r.Ready(ctx) })
}

// Ready asks the role's /readyz once.
func (r *Role) Ready(ctx context.Context) error { return r.get(ctx, "/readyz", nil) }

// Wait polls until the condition holds, the process ends or the context does.
func (r *Role) wait(ctx context.Context, what string, condition func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := false
	err := Poll(ctx, 20*time.Millisecond, func() error {
		err := condition()
		select {
		case <-r.Ended():
			ended = true
			cancel()
		default:
		}
		return err
	})
	switch {
	case err == nil:
		return nil
	case ended:
		return r.failure("ended while it was to become " + what)
	}
	return r.failure(fmt.Sprintf("not %s: %v", what, err))
}

// get asks the role's HTTP service. A *string takes the answer as it is, anything else
// takes it as JSON.
func (r *Role) get(ctx context.Context, path string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.Status+path, nil)
	if err != nil {
		return err
	}
	response, err := r.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read to the end or given up
	if response.StatusCode != http.StatusOK {
		why, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)) // the status says enough
		return fmt.Errorf("GET %s: %s: %s", path, response.Status, why)
	}
	if answer == nil {
		return nil
	}
	if text, ok := answer.(*string); ok {
		all, err := io.ReadAll(response.Body)
		*text = string(all)
		return err
	}
	return json.NewDecoder(response.Body).Decode(answer)
}
