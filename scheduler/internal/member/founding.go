package member

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/probe"
)

// A member that has lost its directory looks like one that starts for the first time. etcd would
// let it vote under its old id without its log, or found a second cluster. So a member without
// data first makes sure that its cluster is new.

const (
	// waitingHeader marks the responses of a member that has no data and has not started etcd.
	waitingHeader = "Flotilla-Waiting"

	foundingPoll = 50 * time.Millisecond

	// foundingElections is how many election intervals a majority of new members waits for the others.
	foundingElections = 5
)

// waitingPort holds the peer port until etcd starts.
type waitingPort struct {
	*probe.Port
	called env.Event // a running etcd has taken this member for its peer

	founders string      // initial-cluster
	stranger atomic.Bool // such an etcd is none of the founders
}

func (m *Member) openWaitingPort() (*waitingPort, error) {
	l, _, err := listenToPeers(&m.config, m.log)
	if err != nil {
		return nil, err
	}
	p := &waitingPort{called: env.NewEvent(m.env), founders: m.config.InitialCluster}
	p.Port = probe.NewPort(l, m.config.guardPeerPort(p))
	m.options.Go(func() { _ = p.Serve() }) // etcd reports a port that does not work
	return p, nil
}

func (p *waitingPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, "/raft") {
		if !strings.Contains(p.founders, r.Header.Get("X-PeerURLs")) {
			p.stranger.Store(true)
		}
		p.called.Wake()
	}
	w.Header().Set(waitingHeader, "1")
	w.WriteHeader(http.StatusServiceUnavailable)
}

// found starts etcd as a member of a new cluster.
func (m *Member) found(port *waitingPort) error {
	c, others := m.config, make(map[string]string)
	for entry := range strings.SplitSeq(c.InitialCluster, ",") {
		if name, url, ok := strings.Cut(entry, "="); ok && name != c.Name {
			others[name] = url
		}
	}
	var err error
	if len(others) > 0 {
		err = m.awaitFounders(others, port)
	} else {
		// Members that joined this one in an earlier life are known only by their calls. If they
		// are down now, the new token keeps their messages out later.
		c.InitialClusterToken += "-" + rand.Text()
		_, election := c.Timing()
		listening, cancel := context.WithTimeout(m.ctx, election)
		defer cancel()
		called := port.called.Wait(listening) == nil
		if err = m.ctx.Err(); called {
			err = m.lostData("other members call its peer port")
		}
	}
	port.Close()
	if err != nil {
		return err
	}
	return m.openEtcd(&c)
}

// awaitFounders returns when every other member has confirmed that this one has never run. A
// member that is down may be the only one that remembers, so a majority is enough only after a wait.
func (m *Member) awaitFounders(others map[string]string, port *waitingPort) error {
	_, election := m.config.Timing()
	all, began := len(others)+1, m.env.Now()
	for told := began; ; {
		var last error
		for _, name := range slices.Sorted(maps.Keys(others)) {
			isNew, err := m.newTo(others[name])
			switch {
			case err != nil:
				last = err
			case !isNew:
				return m.lostData("member " + name + " belongs to a cluster that has begun already")
			default:
				delete(others, name)
			}
		}
		if len(others) == 0 {
			return nil
		}
		if 2*len(others) < all && m.env.Now().Sub(began) >= foundingElections*election {
			if port.stranger.Load() {
				return m.lostData("a member that joined later calls its peer port")
			}
			m.log.Warn("a new cluster begins without some members of initial-cluster", "missing", slices.Sorted(maps.Keys(others)), "err", last)
			return nil
		}
		if now := m.env.Now(); now.Sub(told) > remindEvery {
			told = now
			m.log.Warn("a new cluster waits for members of initial-cluster", "missing", slices.Sorted(maps.Keys(others)), "err", last)
		}
		if err := m.env.Sleep(m.ctx, foundingPoll); err != nil {
			return err
		}
	}
}

// newTo reports whether the member at a peer URL has no data, or still expects this one's first start.
func (m *Member) newTo(url string) (bool, error) {
	ctx, cancel := context.WithTimeout(m.ctx, ProbeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(url, "/")+"/members", nil)
	if err != nil {
		return false, err
	}
	req.Close = true // the port changes hands
	resp, err := m.options.HTTP.Do(req)
	if err != nil {
		return false, err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	if resp.Header.Get(waitingHeader) != "" {
		return true, nil
	}
	var members []*membership.Member
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&members); err != nil || len(members) == 0 {
		return false, errors.Errorf("%s lists no members (%s): is it a peer port?", url, resp.Status)
	}
	return slices.ContainsFunc(members, func(x *membership.Member) bool {
		return x != nil && x.Name == m.config.Name && len(x.ClientURLs) == 0 && !x.IsLearner
	}), nil
}

func (m *Member) lostData(evidence string) error {
	return notMember("data directory %s holds no data, but %s: if this member has lost its disk, run flotilla member remove %s, and start it with --join",
		m.config.DataDir, evidence, m.config.Name)
}
