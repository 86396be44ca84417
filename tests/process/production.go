package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/security"
)

// Production is the cluster that `flotilla init` writes, with TLS and permissions. Each of its
// three hosts is a loopback address with a scheduler, a store and a gateway. These roles share
// one Process, unless the host has separate roles. Linux only.
type Production struct {
	*Cluster
	Hosts []string // in the order of Members, Stores and Gateways; also the zones for DelayZones

	options ProductionOptions
}

// ProductionOptions say what to start.
type ProductionOptions struct {
	Binary string
	Dir    string // for the logs, and for the directories "cluster" and "backups"
	Engine string // empty is the default of `flotilla init`
	Env    []string

	// SeparateRoles gives each role a process of its own, so that a test can kill it alone. A release
	// without `flotilla server` always has that layout.
	SeparateRoles bool

	// Links puts junctions on the ports at which the processes call each other. See Role.LinksFrom
	// and Cluster.DelayZones. The ports of etcd's API have none.
	Links bool

	Cgroups [3]string // for the servers of each host; see Command.Cgroup
}

// behindJunction is added to the port of a process whose usual port belongs to a junction.
const behindJunction = 1000

// StartProduction runs `flotilla init`, starts the processes and waits until all are ready.
func StartProduction(ctx context.Context, o ProductionOptions) (*Production, error) {
	p, err := InitProduction(ctx, o)
	if err == nil {
		err = p.Start(ctx)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// InitProduction only runs `flotilla init`, so that the caller can change the folders before Start.
func InitProduction(ctx context.Context, o ProductionOptions) (*Production, error) {
	// The ports are the usual ones, so the offset serves to choose addresses that nobody else has.
	offset, err := FreeOffset(0)
	if err != nil {
		return nil, err
	}

	p := &Production{Cluster: &Cluster{offset: offset}, options: o}
	for i := range 3 {
		p.Hosts = append(p.Hosts, fmt.Sprintf("127.%d.%d.%d", 100+offset/256, offset%256, i+1))
	}
	p.TLS = p.Certificate("admin")

	if err := os.MkdirAll(p.BackupDir(), 0o700); err != nil {
		return nil, err
	}
	args := []string{"init", p.Path(), "--hosts", strings.Join(p.Hosts, ","), "--backup", p.BackupDir()}
	if o.Engine != "" {
		args = append(args, "--engine", o.Engine)
	}
	if o.SeparateRoles {
		help, err := run(ctx, o.Binary, []string{"init", "--help"})
		if err != nil {
			return nil, err
		}
		if flag := "--separate-roles"; strings.Contains(string(help), flag) {
			args = append(args, flag)
		}
	}
	if _, err := run(ctx, o.Binary, args); err != nil {
		return nil, err
	}
	return p, nil
}

// Start starts the processes and waits until all are ready. After an error, none is left running.
func (p *Production) Start(ctx context.Context) error {
	if err := p.startHosts(ctx); err != nil {
		return errors.Join(err, p.Kill())
	}
	return nil
}

// Path returns the path of a file or folder that `flotilla init` or `flotilla app add` has written.
func (p *Production) Path(names ...string) string {
	return filepath.Join(p.options.Dir, "cluster", filepath.Join(names...))
}

// Certificate returns the certificate in a folder, such as ("admin") or (host, "store").
func (p *Production) Certificate(folder ...string) *security.TLS {
	dir := p.Path(folder...)
	return &security.TLS{CAPath: dir + "/ca.pem", CertPath: dir + "/cert.pem", KeyPath: dir + "/key.pem"}
}

// Run runs a command of the binary with the administrator's folder, and returns its standard output.
func (p *Production) Run(ctx context.Context, args ...string) ([]byte, error) {
	return run(ctx, p.options.Binary, args, "--client-dir", p.Path("admin"))
}

// BackupDir returns the directory that `flotilla init` has got as --backup.
func (p *Production) BackupDir() string { return filepath.Join(p.options.Dir, "backups") }

func (p *Production) startHosts(ctx context.Context) error {
	for i, host := range p.Hosts {
		if err := p.addRoles(host); err != nil {
			return err
		}
		if err := p.StartHost(i); err != nil {
			return err
		}
	}
	if err := p.waitReady(ctx); err != nil {
		return err
	}
	return cmp.Or(p.waitGateways(ctx), p.waitReplicated(ctx))
}

// addRoles adds the roles of a host, which have no process yet.
func (p *Production) addRoles(host string) (err error) {
	m := &Member{Role: &Role{Address: hostPort(host, SchedulerPort), Status: hostPort(host, SchedulerPort+2), zone: host}}
	store := &Role{Address: hostPort(host, StorePort), Status: hostPort(host, StatusPort), zone: host}
	gateway := &Role{Address: hostPort(host, GatewayPort), zone: host}
	for _, r := range []*Role{m.Role, store, gateway} {
		if r.secure, err = p.TLS.HTTPClient(slog.New(slog.DiscardHandler)); err != nil {
			return err
		}
	}

	if p.options.Links {
		if err := cmp.Or(p.linkScheduler(m), p.linkServer(store, StorePort), p.linkServer(gateway, GatewayPort)); err != nil {
			return err
		}
	}
	gateway.Status = gateway.Address

	p.Members, p.Stores, p.Gateways = append(p.Members, m), append(p.Stores, store), append(p.Gateways, &Gateway{Role: gateway})
	p.Scheduler = p.Members[0].Role
	return nil
}

func (p *Production) linkScheduler(m *Member) (err error) {
	if m.clients, err = p.takePort(m.Role, SchedulerPort); err != nil {
		return err
	}
	if m.peers, err = p.takePort(m.Role, SchedulerPort+1); err != nil {
		return err
	}
	m.Address = m.clients.to
	m.settings = []string{
		"client-urls=https://" + m.clients.to, "advertise-client-urls=https://" + m.clients.address(),
		"peer-urls=https://" + m.peers.to, "advertise-peer-urls=https://" + m.peers.address(),
	}
	return nil
}

// linkServer puts a junction in front of a store or a gateway.
func (p *Production) linkServer(r *Role, port int) error {
	j, err := p.takePort(r, port)
	if err != nil {
		return err
	}
	r.Address, r.settings = j.to, []string{"server.addr=" + j.to, "server.advertise-addr=" + j.address()}
	return nil
}

// takePort opens a junction on a usual port of a role, so that the files of its callers stay valid.
func (p *Production) takePort(r *Role, port int) (*junction, error) {
	return p.addJunctionAt(hostPort(r.zone, port), r, hostPort(r.zone, port+behindJunction))
}

// StartHost starts the servers of a host that is down, in the layout that its folder has now. It
// does not wait for them. The host is given by its place in Hosts.
func (p *Production) StartHost(i int) error {
	kinds, roles := []string{"scheduler", "store", "gateway"}, p.rolesOf(i)
	_, err := os.Stat(p.Path(p.Hosts[i], "server.toml"))
	single := err == nil

	var settings []string
	for n, r := range roles {
		r.together = nil
		if single {
			for _, s := range r.settings {
				settings = append(settings, kinds[n]+"."+s)
			}
		} else if err := p.callers.start(r, p.serverCommand(i, kinds[n], r.settings)); err != nil {
			return err
		}
	}
	if !single {
		return nil
	}

	for _, r := range roles {
		r.together = roles
	}
	return p.callers.start(roles[0], p.serverCommand(i, "server", settings))
}

// StopHost stops the gateway, the store and the scheduler of a host in this order, each within the limit.
func (p *Production) StopHost(i int, limit time.Duration) (err error) {
	for _, r := range slices.Backward(p.rolesOf(i)) {
		err = errors.Join(err, r.Stop(limit))
	}
	return err
}

func (p *Production) rolesOf(i int) []*Role {
	return []*Role{p.Members[i].Role, p.Stores[i], p.Gateways[i].Role}
}

func (p *Production) serverCommand(i int, kind string, settings []string) Command {
	args := []string{kind, "--config", p.Path(p.Hosts[i], kind+".toml")}
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	command := p.command(fmt.Sprint(kind, "-", i+1), args...)
	command.Cgroup = p.options.Cgroups[i]
	return command
}

func (p *Production) command(name string, args ...string) Command {
	return Command{Name: name, Dir: p.options.Dir, Path: p.options.Binary, Args: args, Env: p.options.Env}
}

func (p *Production) waitGateways(ctx context.Context) error {
	for _, g := range p.Gateways {
		if err := g.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// waitReplicated waits until every store has a replica.
func (p *Production) waitReplicated(ctx context.Context) error {
	for _, store := range p.Stores {
		err := store.wait(ctx, "a holder of replicas", func() error {
			status, err := store.StoreStatus(ctx)
			if err == nil && len(status.Regions) == 0 {
				return errors.New("it has no region")
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return p.WaitCaughtUp(ctx)
}

func hostPort(host string, port int) string { return fmt.Sprintf("%s:%d", host, port) }
