package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	firstWriteTime = "ms"
	hibernated     = "1 if the region hibernated"
	storeRequests  = "requests to stores a second"
	coreShare      = "CPU of the servers, % of a core"
)

// firstWrite times one put, after the side has been idle.
func firstWrite(ctx context.Context, t target) (r result, _ error) {
	if err := env.Real().Sleep(ctx, t.rest); err != nil {
		return r, err
	}
	r.special = map[string]float64{}
	if t.ours != nil {
		asleep, err := t.awaitHibernation(ctx, t.rest/2)
		if err != nil {
			return r, err
		}
		if asleep {
			r.special[hibernated] = 1
		}
	}

	begin := time.Now()
	err := t.side.put(ctx, 0, []byte("awake"), nil)
	r.special[firstWriteTime] = inMillis(time.Since(begin))
	return r, err
}

// idle measures a side whose clients are connected, and send nothing.
func idle(ctx context.Context, t target) (result, error) {
	if err := env.Real().Sleep(ctx, t.rest); err != nil {
		return result{}, err
	}
	r, err := t.measure(ctx, func() (int64, error) { return 1, env.Real().Sleep(ctx, t.idleTime()) })
	return result{special: map[string]float64{coreShare: percentOfCore(r)}}, err
}

// idleTime is the length of a run without requests. An idle gateway checks its journals every five
// seconds, which the default covers twice.
func (p *production) idleTime() time.Duration { return 20 * p.duration / 3 }

func percentOfCore(r result) float64 { return 100 * (r.CPU - r.LoadCPU).Seconds() * r.Rate }

// awaitHibernation reports whether the journal's region hibernates in time. Gateways that poll it
// keep it awake.
func (p *production) awaitHibernation(ctx context.Context, limit time.Duration) (bool, error) {
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	awake := errors.New("the region is awake")
	err := process.Poll(waiting, 200*time.Millisecond, func() error {
		_, replica, err := p.journalLeader(ctx)
		if err == nil && !replica.Asleep {
			return awake
		}
		return err
	})
	if errors.Is(err, awake) {
		return false, nil
	}
	return err == nil, err
}

// idleKeyspaces measures keyspaces that have one watch each, and no other requests.
func idleKeyspaces(ctx context.Context, e experiment) (r row, _ error) {
	admin, err := e.addKeyspaces(ctx)
	if err != nil {
		return r, err
	}
	clients, err := admin.dialEach(ctx, e.keyspaces)
	if err != nil {
		return r, err
	}
	defer clients.close()

	for _, c := range clients {
		if _, err := openWatch(ctx, c, "quiet"); err != nil {
			return r, err
		}
	}
	if err := env.Real().Sleep(ctx, e.rest); err != nil {
		return r, err
	}

	for range e.turns {
		idle, err := e.measureIdle(ctx, e.idleTime())
		if err != nil {
			return r, err
		}
		r.Ours = append(r.Ours, idle)
	}
	return r, nil
}

// addKeyspaces lets all gateways serve more keyspaces. The result has an administrator's certificate
// and one endpoint of each keyspace, on the hosts in turn.
func (e experiment) addKeyspaces(ctx context.Context) (_ *etcd, err error) {
	const firstPort = 8380 // that of the existing keyspace
	names := []string{etcdKeyspace}
	for i := 1; i < e.keyspaces; i++ {
		names = append(names, fmt.Sprint("idle-", i))
	}
	err = forEach(len(names)-1, 16, func(i int) error {
		_, err := e.cluster.Run(ctx, "keyspace", "create", names[i+1], "--etcd", "--yes", "--timeout", "2m")
		return err
	})
	if err != nil {
		return nil, err
	}

	admin := &etcd{}
	for h, g := range e.cluster.Gateways {
		var listen []string
		for i, name := range names {
			address := fmt.Sprintf("%s:%d", e.cluster.Hosts[h], firstPort+i)
			listen = append(listen, name+"="+address)
			if i%len(e.cluster.Hosts) == h {
				admin.endpoints = append(admin.endpoints, "https://"+address)
			}
		}
		key := "etcd.listen"
		if runsStore(e.cluster.Cluster, g.Role) {
			key = "gateway." + key
		}
		g.Args = slices.Concat(g.Args, []string{"--set", key + "=" + strings.Join(listen, ",")})
	}

	if admin.tls, err = e.cluster.TLS.HTTPClientConfig(); err != nil {
		return nil, err
	}
	return admin, e.cluster.RestartGateways(ctx)
}

func (p *production) measureIdle(ctx context.Context, d time.Duration) (r result, _ error) {
	begin := time.Now()
	before, err := p.countStoreRequests(ctx)
	if err != nil {
		return r, err
	}
	used, err := metered(ctx, p.ours, func() (int64, error) { return 1, env.Real().Sleep(ctx, d) })
	if err != nil {
		return r, err
	}

	elapsed := time.Since(begin)
	after, err := p.countStoreRequests(ctx)
	r.special = map[string]float64{
		storeRequests: (after - before) / elapsed.Seconds(),
		coreShare:     percentOfCore(used),
	}
	return r, err
}

func (p *production) countStoreRequests(ctx context.Context) (total float64, _ error) {
	for _, s := range p.cluster.Stores {
		n, err := s.Metric(ctx, "flotilla_server_requests_total")
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}
