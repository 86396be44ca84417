package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// A contender is what runs in a turn.
type contender int

const (
	ourCluster contender = iota
	etcdCluster
	emptyServer
)

// bestClients is the number of etcd's clients that gives both sides their highest rates. Each has a
// connection to each endpoint. RESULTS.md has the comparison.
const bestClients = 1

const separateRolesUsage = "give each role of the production cluster a process of its own, and show the CPU of each"

// production is one side for one turn: the cluster that `flotilla init` writes, three members of etcd
// with TLS, or the empty server.
type production struct {
	plan
	engine     string
	keyRegions int           // of etcd's API
	clients    int           // of etcd's API, among which the callers are divided
	roundTrip  time.Duration // between hosts; with 0 there are no proxies

	side    side
	api     *etcd // has the side's endpoints and its clients
	through endpoints
	peers   peerLinks
	filled  map[string]bool // see [experiment.fillOnce]

	// Only our side has these.
	cluster *process.Production
	app     *process.App // of etcd's API
	ours    *etcdAPI
	natives map[string]*client.Client // by keyspace
	apps    map[string]*process.App   // further ones of etcd's API
}

// turn starts and fills a side with the settings of p. After use, nothing of that side is left.
func (p production) turn(ctx context.Context, who contender, use func(*production) error) error {
	p.natives, p.apps, p.filled = map[string]*client.Client{}, map[string]*process.App{}, map[string]bool{}

	return inNewDir(p.dir, func(dir string) (err error) {
		p.dir = dir
		defer func() { err = errors.Join(err, p.close()) }()
		if err := p.start(ctx, who); err != nil {
			return err
		}
		return use(&p)
	})
}

func (p *production) start(ctx context.Context, who contender) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()

	if who == ourCluster {
		err = p.startOurs(ctx)
	} else {
		err = p.startOther(ctx, who)
	}
	if err != nil {
		return err
	}
	if err := p.connect(ctx, allHosts); err != nil || who == emptyServer {
		return err
	}

	if err := p.load("put", 0).fillInBulk(ctx, p.api); err != nil {
		return fmt.Errorf("%s: fill: %w", p.side.name(), err)
	}
	if who == ourCluster {
		if err := p.ours.awaitRow(ctx, key(0)); err != nil {
			return err
		}
		p.cluster.DelayZones(p.roundTrip, p.cluster.Hosts[0])
	}
	for _, link := range p.peers {
		link.Delay(p.roundTrip)
	}
	if p.roundTrip > 0 {
		return nil // the warm-up of the first distant load outlasts the folds of its small fill
	}
	return p.settle(ctx, quietAfterFill)
}

func (p *production) startOurs(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	p.cluster, err = process.StartProduction(ctx, process.ProductionOptions{
		Binary: p.binary, Dir: p.dir, Engine: p.engine, Env: p.env, Links: p.roundTrip > 0, SeparateRoles: p.separateRoles,
	})
	if err != nil {
		return err
	}
	p.ours = &etcdAPI{label: "Flotilla", cluster: p.cluster.Cluster}
	p.side, p.api = p.ours, &p.ours.etcd

	if p.app, err = p.cluster.AddEtcdApp(ctx, etcdKeyspace); err != nil {
		return err
	}
	p.ours.tls, p.ours.endpoints, p.ours.leader = p.app.TLS, p.app.Endpoints, p.app.Endpoints[0]

	p.ours.rows, err = client.DialDir(ctx, p.cluster.Path("admin"), client.Options{Keyspace: etcdKeyspace})
	if err != nil {
		return err
	}
	if err := p.cluster.StopBalancing(ctx); err != nil {
		return err
	}
	if err := p.ours.split(ctx, p.keys, p.keyRegions); err != nil {
		return err
	}
	return p.placeLeaders(ctx)
}

// advisedQuota is the largest size of a database that etcd's manual advises.
const advisedQuota = 8 << 30

func (p *production) startOther(ctx context.Context, who contender) error {
	certificates, err := process.NewCertificates(authority.Dir(filepath.Join(p.dir, "certificates")))
	if err != nil {
		return err
	}

	if who == emptyServer {
		p.api, err = startEmpty(ctx, p.dir, certificates, p.valueSize)
	} else {
		o := etcdOptions{certificates: certificates, quota: advisedQuota}
		if p.roundTrip > 0 {
			o.proxy = p.peers.add
		}
		p.api, err = startEtcdWith(ctx, p.dir, o)
	}
	if err == nil {
		p.side = p.api
	}
	return err
}

// nativeApp returns an application of our own API. The first call for a keyspace creates it.
func (p *production) nativeApp(ctx context.Context, keyspace string) (transactions, error) {
	c := p.natives[keyspace]
	if c == nil {
		app, err := p.cluster.AddApp(ctx, keyspace)
		if err != nil {
			return transactions{}, err
		}
		if c, err = client.DialDir(ctx, app.Dir, client.Options{}); err != nil {
			return transactions{}, err
		}
		p.natives[keyspace] = c
	}
	return transactions{flotilla: &flotilla{cluster: p.cluster.Cluster, client: c}, writeOnly: true}, nil
}

// endpoints says through which hosts the clients send their requests.
type endpoints int

const (
	allHosts      endpoints = iota // as the manuals of both sides advise
	leadingHost                    // of etcd's leader, or of the journal's
	followingHost                  // one that leads nothing
)

// connect replaces the side's clients.
func (p *production) connect(ctx context.Context, through endpoints) error {
	p.through = through
	if through == allHosts {
		return p.api.connectTo(p.clients, p.api.endpoints...)
	}

	if p.ours == nil {
		if err := p.api.findLeader(ctx); err != nil {
			return err
		}
	}
	if through == leadingHost {
		return p.api.connect(p.clients)
	}
	followers := filter(p.api.endpoints, func(e string) bool { return e != p.api.leader })
	return p.api.connectTo(p.clients, followers[len(followers)-1]) // our second host leads the schedulers
}

// settle returns when the leaders are in their places, and the servers have been quiet for some time.
func (p *production) settle(ctx context.Context, quiet time.Duration) error {
	if p.api.empty {
		return nil
	}
	if p.ours != nil {
		if err := p.placeLeaders(ctx); err != nil {
			return err
		}
		if err := p.attractSequencer(ctx); err != nil {
			return err
		}
	}
	return awaitQuiet(ctx, p.side, quiet)
}

// warmUp is how long a load of writes precedes its run. A gateway folds its journal a second after
// the writes. Without a warm-up, a run would begin without that work.
func (p *production) warmUp() time.Duration {
	if p.api.empty {
		return min(p.duration, time.Second) / 5
	}
	return min(p.duration, time.Second)
}

// warmLoad returns a load with a warm-up, which is short for reads.
func (p *production) warmLoad(op string, callers int) load {
	l := p.load(op, callers)
	l.checks, l.warmUp = 30, p.warmUp()
	if op == "get" || op == "lone-get" || op == "scan" {
		l.warmUp /= 5
	}
	if p.api.empty {
		l.checks = -1
	}
	return l
}

func (p *production) close() (err error) {
	for _, c := range p.natives {
		c.Close()
	}
	if p.side != nil {
		err = p.side.close()
	}
	for _, link := range p.peers {
		link.Close()
	}
	return err
}
