package server

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// A member joins in three steps: the leader adds it as a learner, it receives the database, and
// it promotes itself. It has no vote before its directory is marked as joined. So a start that
// was interrupted earlier can begin again, and the leader replaces the learner of that start.

const (
	retryPause  = 200 * time.Millisecond
	remindEvery = 4 * time.Second // a member that waits warns after each

	// changeTimeout limits one change of the members or of the leader.
	changeTimeout = 10 * time.Second
)

// NotMember means that a scheduler cannot be a member of its cluster: it was removed, it has lost
// its data, or the cluster refuses it.
type NotMember struct{ Why string }

func (e *NotMember) Error() string { return e.Why }

func notMember(format string, args ...any) error { return &NotMember{fmt.Sprintf(format, args...)} }

func (s *Server) removed() error {
	return notMember("member %s was removed from its cluster: to add it again, empty %s and start it with --join", s.config.Name, s.config.DataDir)
}

// joinURLs returns the URLs of join, except this member's own.
func (s *Server) joinURLs() []string {
	return slices.DeleteFunc(strings.Split(s.config.Join, ","), func(url string) bool {
		return authority(url) == authority(s.clientURL) || authority(url) == s.Addr()
	})
}

// join starts etcd as a learner of a running cluster.
func (s *Server) join(port *waitingPort) error {
	defer port.Close()
	if len(s.joinURLs()) == 0 {
		return notMember("join names only this member: give the client URL of a member that runs")
	}
	if err := s.dir.Write(joiningFile, nil); err != nil {
		return err
	}
	var joined *admin.Joined
	err := s.retry("this member cannot join yet", func(ctx context.Context) (err error) {
		joined, err = s.askToJoin(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if joined.Format > formatVersion {
		return notMember("the cluster's data has format %d, and this release knows formats up to %d: run the newer release", joined.Format, formatVersion)
	}
	if err := s.dir.raiseFormat(joined.Format); err != nil { // before any of that data arrives
		return err
	}
	port.Close()
	c := s.config
	c.InitialCluster, c.InitialClusterState = joined.InitialCluster, "existing"
	for tries := 25; ; tries-- { // etcd asks any member, which may not know of the learner yet
		if err = s.openEtcd(&c); err == nil || tries == 0 || s.env.Sleep(s.ctx, retryPause) != nil {
			return err
		}
		if err := os.RemoveAll(s.dir.etcd()); err != nil {
			return err
		}
	}
}

// askToJoin asks one member after the other. Each forwards the request to the leader.
func (s *Server) askToJoin(ctx context.Context) (joined *admin.Joined, err error) {
	req := admin.JoinRequest{Name: s.config.Name, PeerURL: s.config.peerURL(), Format: formatVersion}
	for _, url := range s.joinURLs() {
		limited, cancel := context.WithTimeout(ctx, changeTimeout/2)
		joined, err = s.peers.api(url).Join(limited, req)
		cancel()
		var refused *admin.Error
		switch {
		case err == nil:
			return joined, nil
		case errors.As(err, new(*admin.NoRoute)):
			return nil, notMember("%s accepts no new members: give the client URL of a scheduler, and upgrade the schedulers first", url)
		case errors.As(err, &refused) && refused.StatusCode == http.StatusForbidden:
			return nil, notMember("%s refuses this member's certificate: add its name to security.cert-scheduler-cn of all members", url)
		case refused != nil && refused.StatusCode != http.StatusServiceUnavailable:
			return nil, notMember("%s refuses this member: %v", url, err)
		}
	}
	return nil, err
}

// retry calls do until it succeeds, the error is final, or the member closes.
func (s *Server) retry(warning string, do func(context.Context) error) error {
	for told := s.env.Now(); ; {
		err := do(s.ctx)
		if err == nil || final(err) {
			return err
		}
		if now := s.env.Now(); now.Sub(told) > remindEvery {
			told = now
			s.log.Warn(warning+", trying again", "err", err)
		}
		if err := s.env.Sleep(s.ctx, retryPause); err != nil {
			return err
		}
	}
}

// takeSeat makes a learner a voter, and records the peer URL of a sole voter. For any other member
// it fails until the recorded URL is right (keepPeerURL).
func (s *Server) takeSeat(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	m := s.etcd.Load()
	switch self := m.Server.Cluster().Member(m.Server.MemberID()); {
	case self == nil:
		return errors.New("this member is not in the list of members")
	case len(m.otherVoters()) > 0 && !(mover{s, m}).leadsHere(ctx, self.PeerURLs[0]):
		return errors.Errorf("the other members know it at %s, not at %s", self.PeerURLs[0], s.config.peerURL())
	case self.IsLearner:
		_, err = m.Server.PromoteMember(ctx, uint64(self.ID))
	case len(m.otherVoters()) == 0 && !s.config.single() && self.PeerURLs[0] != s.config.peerURL():
		self.PeerURLs = []string{s.config.peerURL()}
		_, err = m.Server.UpdateMember(ctx, *self)
	}
	return err
}
