package member

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/probe"
)

// A member that has lost its directory looks like one that starts for the first time. etcd would
// let it vote under its old id without its log, or found a second cluster. So a member without
// data first makes sure that its cluster is new. If the cluster exists and has removed the member,
// it joins under a new id.

const (
	// waitingHeader marks the responses of a member that has no data and has not started etcd. Its
	// value is the member's intent.
	waitingHeader = "Flotilla-Waiting"

	foundingPoll = 50 * time.Millisecond

	// foundingElections is how many election intervals a majority of new members waits for the others.
	foundingElections = 5
)

// waitingPort holds the peer port until etcd starts.
type waitingPort struct {
	*probe.Port
	called env.Event // a running etcd has taken this member for its peer
	intent string

	founders string      // initial-cluster
	stranger atomic.Bool // such an etcd is none of the founders
}

func (m *Member) openWaitingPort() (*waitingPort, error) {
	l, _, err := listenToPeers(&m.config, m.log)
	if err != nil {
		return nil, err
	}
	p := &waitingPort{called: env.NewEvent(m.env), intent: m.intent(), founders: m.config.InitialCluster}
	p.Port = probe.NewPort(l, m.config.guardPeerPort(m.withSurvivorRoute(nil, p)))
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
	w.Header().Set(waitingHeader, p.intent)
	w.WriteHeader(http.StatusServiceUnavailable)
}

// intent describes the cluster that this member would create. Any founder may be the one that stores
// the cluster's first state, so all must have the same intent.
func (m *Member) intent() string {
	switch c := m.config; {
	case c.NewCluster == "":
		return "1" // as in the releases without that section
	case c.Join != "" || m.dir.joining() || len(c.otherFounders()) == 0:
		return "none"
	default:
		return fmt.Sprintf("%d-%x", c.RecoverClusterID, sha256.Sum256([]byte(c.NewCluster)))
	}
}

// foundAlone starts etcd as the only member of a new cluster.
func (m *Member) foundAlone(port *waitingPort) error {
	// Members that joined this one in an earlier life are known only by their calls. If they
	// are down now, the new token keeps their messages out later.
	c := m.config
	c.InitialClusterToken += "-" + rand.Text()

	_, election := c.Timing()
	listening, cancel := context.WithTimeout(m.ctx, election)
	defer cancel()
	called := port.called.Wait(listening) == nil
	port.Close()

	switch {
	case called:
		return m.lostData("other members call its peer port", "with --join")
	case m.ctx.Err() != nil:
		return m.ctx.Err()
	}
	return m.openEtcd(&c)
}

// foundOrJoin starts etcd in the cluster of initial-cluster, which may exist already.
func (m *Member) foundOrJoin(port *waitingPort) error {
	joinURLs, err := m.awaitFounders(port)
	if len(joinURLs) > 0 {
		m.log.Info("joining the existing cluster of initial-cluster", "through", joinURLs)
		return m.joinThrough(joinURLs, port)
	}

	port.Close()
	if err != nil {
		return err
	}
	return m.openEtcd(&m.config)
}

// awaitFounders returns the client URLs of a cluster that this member must join, or none once it may
// start as a founder.
func (m *Member) awaitFounders(port *waitingPort) (joinURLs []string, err error) {
	_, election := m.config.Timing()
	others, began := m.config.otherFounders(), m.env.Now()
	for told := began; ; {
		stranger := port.stranger.Load()
		f := m.askFounders(others, port.intent)
		waited := m.env.Now().Sub(began) >= foundingElections*election

		switch {
		case m.config.RecoverClusterID != 0 && (len(f.joinURLs) > 0 || f.remembers != ""):
			return nil, notMember("other members of initial-cluster have data: to join them, leave out " +
				"--recover-cluster-id; to recover the cluster, stop them, and add --initial-cluster=")
		case len(f.joinURLs) > 0: // one that remembers may have missed the removal, so the leader decides
			slices.Sort(f.joinURLs)
			return slices.Compact(f.joinURLs), nil
		case f.remembers != "":
			return nil, m.lostData("member "+f.remembers+" belongs to a cluster that has begun already", "again")
		case m.dir.joining() && f.expected:
			return nil, m.unfinishedJoin()
		case !m.mayFound(f, len(others)+1, waited):
		case stranger && !f.expected:
			return nil, m.lostData("a member that joined later calls its peer port", "with --join")
		case len(f.missing) > 0:
			m.log.Warn("a new cluster begins without some members of initial-cluster",
				"missing", f.missing, "err", f.err)
			return nil, nil
		default:
			return nil, nil
		}

		if now := m.env.Now(); now.Sub(told) > remindEvery {
			told = now
			m.log.Warn("this member has no data, and waits for members of initial-cluster: start them, or if they "+
				"were replaced, start this one once with --join", "missing", f.missing, "err", f.err)
		}

		pause := foundingPoll
		if waited {
			pause = retryPause
		}
		if err := m.env.Sleep(m.ctx, pause); err != nil {
			return nil, err
		}
	}
}

// mayFound reports whether enough of all founders have confirmed that this member has never run.
//
// A missing member may be the only one that remembers. Two members that have lost their disks while
// the third is down look exactly like two new ones whose third is late. So with the section
// new-cluster, only all members together create a cluster. Without it a majority does after a wait,
// on which older configurations rely.
func (m *Member) mayFound(f founders, all int, waited bool) bool {
	switch {
	case m.dir.joining():
		return false
	case len(f.missing) == 0:
		return true
	case !f.expected && (f.differs || m.config.NewCluster != ""):
		return false
	}
	return waited && 2*len(f.missing) < all
}

func (m *Member) lostData(evidence, how string) error {
	return notMember("data directory %s holds no data, but %s: if this member has lost its disk, "+
		"run flotilla member remove %s, and start it %s; if most members have, see docs/repair/lost-scheduler.md",
		m.config.DataDir, evidence, m.config.Name, how)
}
