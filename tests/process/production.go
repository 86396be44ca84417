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

	"github.com/flotillakv/flotilla/security"
)

// Production is the cluster that `flotilla init` writes, with TLS and permissions. Each of its
// three hosts is a loopback address with a scheduler, a store and a gateway. Linux only.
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
	for _, host := range p.Hosts {
		if err := errors.Join(p.startHostScheduler(host), p.startHostStore(host)); err != nil {
			return err
		}
	}
	p.Scheduler = p.Members[0].Role
	if err := p.waitReady(ctx); err != nil {
		return err
	}

	for _, host := range p.Hosts {
		if err := p.startHostGateway(host); err != nil {
			return err
		}
	}
	return cmp.Or(p.waitGateways(ctx), p.waitReplicated(ctx))
}

func (p *Production) startHostScheduler(host string) (err error) {
	m := &Member{Role: &Role{Address: hostPort(host, SchedulerPort), Status: hostPort(host, SchedulerPort+2), zone: host}}
	p.Members = append(p.Members, m)
	if !p.options.Links {
		return p.startServer(m.Role, "scheduler")
	}

	if m.clients, err = p.takePort(m.Role, SchedulerPort); err != nil {
		return err
	}
	if m.peers, err = p.takePort(m.Role, SchedulerPort+1); err != nil {
		return err
	}
	m.Address = m.clients.to
	return p.startServer(m.Role, "scheduler",
		"--client-urls", "https://"+m.clients.to, "--advertise-client-urls", "https://"+m.clients.address(),
		"--peer-urls", "https://"+m.peers.to, "--advertise-peer-urls", "https://"+m.peers.address())
}

func (p *Production) startHostStore(host string) error {
	store := &Role{Address: hostPort(host, StorePort), Status: hostPort(host, StatusPort), zone: host}
	var flags []string
	if p.options.Links {
		j, err := p.takePort(store, StorePort)
		if err != nil {
			return err
		}
		store.Address = j.to
		flags = []string{"--addr", j.to, "--advertise-addr", j.address()}
	}

	if err := p.startServer(store, "store", flags...); err != nil {
		return err
	}
	p.Stores = append(p.Stores, store)
	return nil
}

func (p *Production) startHostGateway(host string) error {
	gateway := &Role{Address: hostPort(host, GatewayPort), zone: host}
	var flags []string
	if p.options.Links {
		j, err := p.takePort(gateway, GatewayPort)
		if err != nil {
			return err
		}
		gateway.Address = j.to
		flags = []string{"--addr", j.to, "--set", "server.advertise-addr=" + j.address()}
	}
	gateway.Status = gateway.Address

	if err := p.startServer(gateway, "gateway", flags...); err != nil {
		return err
	}
	p.Gateways = append(p.Gateways, &Gateway{Role: gateway})
	return nil
}

// takePort opens a junction on a usual port of a role, so that the files of its callers stay valid.
func (p *Production) takePort(r *Role, port int) (*junction, error) {
	return p.addJunctionAt(hostPort(r.zone, port), r, hostPort(r.zone, port+behindJunction))
}

func (p *Production) startServer(r *Role, kind string, flags ...string) (err error) {
	if r.secure, err = p.TLS.HTTPClient(slog.New(slog.DiscardHandler)); err != nil {
		return err
	}

	host := slices.Index(p.Hosts, r.zone)
	args := append([]string{kind, "--config", p.Path(r.zone, kind+".toml")}, flags...)
	command := p.command(fmt.Sprint(kind, "-", host+1), args...)
	command.Cgroup = p.options.Cgroups[host]
	return p.callers.start(r, command)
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
