package member

import (
	"context"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// A member joins in three steps: the leader adds it as a learner, it receives the database, and
// it promotes itself (promotion.go). It has no vote before its directory is marked as joined. So a
// start that was interrupted earlier can begin again, and the leader replaces the learner of that start.

const (
	retryPause  = 200 * time.Millisecond
	remindEvery = 4 * time.Second // a member that waits warns after each

	// triesPerList is how often a joining member starts etcd with one list of members.
	triesPerList = 13

	// changeTimeout limits one change of the members or of the leader.
	changeTimeout = 10 * time.Second
)

// joinURLs returns the URLs of join, except this member's own.
func (m *Member) joinURLs() []string {
	return slices.DeleteFunc(strings.Split(m.config.Join, ","), func(url string) bool {
		return Authority(url) == Authority(m.options.ClientURL) || Authority(url) == m.options.ClientAddr
	})
}

// join starts etcd as a learner of the cluster that the key join names.
func (m *Member) join(port *waitingPort) error { return m.joinThrough(m.joinURLs(), port) }

// joinThrough starts etcd as a learner of the cluster at some client URLs.
func (m *Member) joinThrough(urls []string, port *waitingPort) error {
	defer port.Close()
	if len(urls) == 0 {
		return notMember("join names only this member: give the client URL of a member that runs")
	}
	if err := m.dir.Write(joiningFile, nil); err != nil {
		return err
	}

	c := m.config
	c.InitialClusterState = "existing"
	for try := 0; ; try++ {
		// etcd compares the list with that of any member, which may not know of the learner yet. If a
		// member was removed meanwhile, as when this one replaces it, only a new list can match.
		var err error
		if try%triesPerList == 0 {
			if c.InitialCluster, err = m.becomeLearner(urls); err != nil {
				return err
			}
			port.Close()
		}

		if err = m.openEtcd(&c); err == nil || try == 2*triesPerList-1 || m.env.Sleep(m.ctx, retryPause) != nil {
			return markUnreachable(err)
		}
		if err := os.RemoveAll(m.dir.etcd()); err != nil {
			return err
		}
	}
}

// becomeLearner returns all members, in the form of initial-cluster.
func (m *Member) becomeLearner(urls []string) (string, error) {
	var joined *admin.Joined
	err := m.Retry("this member cannot join yet", func(ctx context.Context) (err error) {
		joined, err = m.askToJoin(ctx, urls)
		return err
	})
	if err != nil {
		return "", err
	}

	if joined.Format > formatVersion {
		return "", notMember("the cluster's data has format %d, and this release knows formats up to %d: run the newer release", joined.Format, formatVersion)
	}
	return joined.InitialCluster, m.dir.RaiseFormat(joined.Format) // before any of that data arrives
}

// markUnreachable gives the code "unavailable" to etcd's errors about other members that are down
// or behind, so that systemd starts the join again. etcd has no types for these errors.
func markUnreachable(err error) error {
	for _, text := range []string{"cannot fetch cluster info", "error validating peerURLs"} {
		if err != nil && strings.Contains(err.Error(), text) {
			return errcode.New(errcode.Unavailable, err.Error())
		}
	}
	return err
}

// askToJoin asks one member after the other. Each forwards the request to the leader.
func (m *Member) askToJoin(ctx context.Context, urls []string) (joined *admin.Joined, err error) {
	req := admin.JoinRequest{Name: m.config.Name, PeerURL: m.config.peerURL(), Format: formatVersion}
	for _, url := range urls {
		limited, cancel := context.WithTimeout(ctx, changeTimeout/2)
		joined, err = m.api(url).Join(limited, req)
		cancel()
		var refused *admin.Error
		switch {
		case err == nil:
			return joined, nil
		case errors.As(err, new(*admin.NoRoute)): // another kind of server listens there
			return nil, notMember("%s accepts no new members: give the client URL of a scheduler", url)
		case errors.As(err, &refused) && refused.StatusCode == http.StatusForbidden:
			return nil, notMember("%s refuses this member's certificate: add its name to security.cert-scheduler-cn of all members", url)
		case refused != nil && refused.StatusCode != http.StatusServiceUnavailable:
			return nil, notMember("%s refuses this member: %v", url, err)
		}
	}
	return nil, err
}

// Retry calls do until it succeeds, the error is final, or the member closes.
func (m *Member) Retry(warning string, do func(context.Context) error) error {
	for told := m.env.Now(); ; {
		err := do(m.ctx)
		if err == nil || final(err) {
			return err
		}
		if now := m.env.Now(); now.Sub(told) > remindEvery {
			told = now
			m.log.Warn(warning+", trying again", "err", err)
		}
		if err := m.env.Sleep(m.ctx, retryPause); err != nil {
			return err
		}
	}
}

// TakeSeat makes a learner a voter, and records the peer URL of a sole voter. For any other member
// it fails until the recorded URL is right (keepPeerURL).
func (m *Member) TakeSeat(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	e := m.etcd.Load()
	switch self := e.Server.Cluster().Member(e.Server.MemberID()); {
	case self == nil:
		return errors.New("this member is not in the list of members")
	case len(e.otherVoters()) > 0 && !(mover{m, e}).leadsHere(ctx, self.PeerURLs[0]):
		return errors.Errorf("the other members know it at %s, not at %s", self.PeerURLs[0], m.config.peerURL())
	case self.IsLearner:
		err = mover{m, e}.promote(ctx)
	case len(e.otherVoters()) == 0 && !m.config.single() && self.PeerURLs[0] != m.config.peerURL():
		self.PeerURLs = []string{m.config.peerURL()}
		_, err = e.Server.UpdateMember(ctx, *self)
	}
	return err
}
