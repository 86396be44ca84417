package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// production is the cluster that `flotilla init` writes, beside three members of etcd with TLS.
type production struct {
	plan
	engine    string
	roundTrip time.Duration // between hosts; with 0 there are no proxies

	cluster *process.Production
	app     *process.App // of etcd's API
	ours    *etcdAPI
	theirs  *etcd
	peers   peerLinks

	natives map[string]*client.Client // by keyspace
	apps    map[string]*process.App   // further ones of etcd's API
	filled  map[string]bool           // see [experiment.fillOnce]
}

// with starts and fills both sides, and ends them after use. The regions are those of etcd's API.
func (p *production) with(ctx context.Context, regions int, use func() error) (err error) {
	defer func() { err = errors.Join(err, p.close()) }()
	p.natives, p.filled = map[string]*client.Client{}, map[string]bool{}
	p.apps = map[string]*process.App{}

	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()

	// `flotilla init` needs a new directory, also if -dir was used before.
	if p.dir, err = os.MkdirTemp(p.dir, "production-"); err != nil {
		return err
	}
	if err := p.startOurs(ctx, regions); err != nil {
		return err
	}
	if err := p.startTheirs(ctx); err != nil {
		return err
	}

	for _, s := range []bulkWriter{p.ours, p.theirs} {
		if err := p.load("put", 0).fillInBulk(ctx, s); err != nil {
			return fmt.Errorf("%s: fill: %w", s.name(), err)
		}
	}
	if err := p.ours.awaitRow(ctx, key(0)); err != nil {
		return err
	}

	p.cluster.DelayZones(p.roundTrip, p.cluster.Hosts[0])
	for _, link := range p.peers {
		link.Delay(p.roundTrip)
	}
	if err := p.useAllEndpoints(); err != nil {
		return err
	}
	return use()
}

func (p *production) startOurs(ctx context.Context, regions int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	p.cluster, err = process.StartProduction(ctx, process.ProductionOptions{
		Binary: p.binary, Dir: p.dir, Engine: p.engine, Env: p.env, Links: p.roundTrip > 0,
	})
	if err != nil {
		return err
	}
	p.ours = &etcdAPI{label: "Flotilla", cluster: p.cluster.Cluster}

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
	if err := p.ours.split(ctx, p.keys, regions); err != nil {
		return err
	}
	return p.ours.connect(1)
}

func (p *production) startTheirs(ctx context.Context) (err error) {
	var o etcdOptions
	o.certificates, err = process.NewCertificates(authority.Dir(filepath.Join(p.dir, "etcd-certificates")))
	if err != nil {
		return err
	}
	if p.roundTrip > 0 {
		o.proxy = p.peers.add
	}

	p.theirs, err = startEtcdWith(ctx, filepath.Join(p.dir, "etcd"), o)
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

// useAllEndpoints gives each side one client with three endpoints, as the manual advises.
func (p *production) useAllEndpoints() error {
	return errors.Join(p.ours.connectTo(1, p.ours.endpoints...), p.theirs.connectTo(1, p.theirs.endpoints...))
}

// useOneEndpoint gives each side one client: ours at the first gateway, and etcd's at its leader.
func (p *production) useOneEndpoint(ctx context.Context) error {
	if err := p.theirs.findLeader(ctx); err != nil {
		return err
	}
	return errors.Join(p.ours.connect(1), p.theirs.connect(1))
}

// sequencerMoves is how long writes must last until the sequencer is where it then stays.
const sequencerMoves = 5 * time.Second

// settling returns sequencerMoves, or less if the runs are too short to be quoted anyway.
func (p *production) settling() time.Duration { return min(sequencerMoves, 5*p.duration) }

// settle writes through the present endpoints, so that the sequencer does not move in a run.
func (p *production) settle(ctx context.Context) error {
	l := p.warmLoad("put", 4)
	l.duration, l.warmUp = p.settling(), 0
	_, err := l.measure(ctx, p.ours)
	return err
}

// warmUp is how long a load of writes precedes its run. A gateway folds its journal a second after
// the writes. Without a warm-up, a run would begin without that work.
func (p *production) warmUp() time.Duration { return min(p.duration, time.Second) }

// warmLoad returns a load with a warm-up, which is short for reads.
func (p *production) warmLoad(op string, callers int) load {
	l := p.load(op, callers)
	l.checks, l.warmUp = 30, p.warmUp()
	if op == "get" || op == "lone-get" || op == "scan" {
		l.warmUp /= 5
	}
	return l
}

func (p *production) close() (err error) {
	for _, c := range p.natives {
		c.Close()
	}
	if p.ours != nil {
		err = p.ours.close()
	}
	if p.theirs != nil {
		err = errors.Join(err, p.theirs.close())
	}
	for _, link := range p.peers {
		link.Close()
	}
	return err
}
