package failover

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/network"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

var logs = flag.String("logs", "", "an empty directory that keeps the data and the logs of the processes")

// patience limits every wait. It is much shorter than the interval at which hibernating regions report.
const patience = 30 * time.Second

// scene is a cluster under load.
type scene struct {
	*process.Cluster
	*load
	t      *testing.T
	header *pdpb.RequestHeader
	direct map[*process.Member]pdpb.PDClient // no cut affects these
}

func newScene(t *testing.T) *scene {
	if os.Getenv(process.BinaryVariable) == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make campaign NAME=failover` runs this", process.BinaryVariable)
	}
	binary, err := process.Binary()
	require.NoError(t, err)
	dir := t.TempDir()
	if *logs != "" {
		dir = *logs + "/" + t.Name()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Schedulers: 3, Stores: 5, Replicas: 3})
	require.NoError(t, err)
	t.Cleanup(func() {
		for _, m := range c.Members {
			if t.Failed() {
				t.Logf("%s:\n%s", m.Name, m.Tail(15))
			}
		}
		require.NoError(t, c.Kill())
	})
	s := &scene{Cluster: c, t: t, direct: map[*process.Member]pdpb.PDClient{}}
	for _, m := range c.Members {
		conn, err := network.Dial(m.Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: 50 * time.Millisecond}, MinConnectTimeout: patience,
		}))
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() }) // its calls have ended
		s.direct[m] = pdpb.NewPDClient(conn)
	}
	s.header = &pdpb.RequestHeader{ClusterId: s.connect(c.Endpoints()...).ClusterID()}
	s.startLoad()
	return s
}

func (s *scene) connect(endpoints ...string) *scheduler.Client {
	c, err := scheduler.New(s.t.Context(), endpoints, scheduler.Options{})
	require.NoError(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// until polls a condition. It ends the test if the load has failed, or after patience.
func (s *scene) until(what string, condition func(context.Context) error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	err := process.Poll(ctx, 25*time.Millisecond, func() error { return condition(ctx) })
	require.NoError(s.t, context.Cause(s.ctx), "the load failed")
	require.NoError(s.t, err, "not after %v: %s", patience, what)
}

// leader waits until a member other than faulty leads. faulty may be nil.
func (s *scene) leader(faulty *process.Member) (leader *process.Member) {
	s.t.Helper()
	s.until("a member leads", func(ctx context.Context) (err error) {
		for _, leader = range s.Members {
			if leader == faulty {
				continue
			}
			if _, err = s.direct[leader].IsBootstrapped(ctx, &pdpb.IsBootstrappedRequest{Header: s.header}); err == nil {
				break
			}
		}
		return err
	})
	return leader
}

// awaitAgreement waits until all members name the same leader.
func (s *scene) awaitAgreement() {
	s.t.Helper()
	s.until("all members name one leader", func(ctx context.Context) error {
		named := map[string]bool{}
		for _, m := range s.Members {
			resp, err := s.direct[m].GetMembers(ctx, &pdpb.GetMembersRequest{Header: s.header})
			if err != nil {
				return fmt.Errorf("%s: %w", m.Name, err)
			}
			named[resp.Leader.GetName()] = true
		}
		if len(named) != 1 || named[""] {
			return fmt.Errorf("they name %v", named)
		}
		return nil
	})
}

// awaitKnowledge waits until the leader knows all regions with their leaders, and has had a
// heartbeat of every store since the given time.
func (s *scene) awaitKnowledge(faulty *process.Member, since time.Time) {
	s.t.Helper()
	s.until("the new leader knows the regions and stores", func(ctx context.Context) error {
		pd := s.direct[s.leader(faulty)]
		return errors.Join(s.knowsRegions(ctx, pd), s.hasHeard(ctx, pd, since, s.Stores...))
	})
}

func (s *scene) knowsRegions(ctx context.Context, pd pdpb.PDClient) error {
	//lint:ignore SA1019 scheduler/client calls it too
	resp, err := pd.ScanRegions(ctx, &pdpb.ScanRegionsRequest{Header: s.header})
	if err != nil {
		return err
	}
	var end []byte
	for _, r := range resp.Regions {
		if !bytes.Equal(r.Region.StartKey, end) {
			break
		}
		if r.Leader.GetId() == 0 {
			return fmt.Errorf("region %d has no leader", r.Region.Id)
		}
		if end = r.Region.EndKey; len(end) == 0 {
			return nil
		}
	}
	return fmt.Errorf("no region begins at %q", end)
}

func (s *scene) hasHeard(ctx context.Context, pd pdpb.PDClient, since time.Time, stores ...*process.Role) error {
	resp, err := pd.GetAllStores(ctx, &pdpb.GetAllStoresRequest{Header: s.header})
	if err != nil {
		return err
	}
	heard := map[string]int64{}
	for _, store := range resp.Stores {
		heard[store.Address] = store.LastHeartbeat
	}
	for _, store := range stores {
		if heard[store.Address] < since.UnixNano() {
			return fmt.Errorf("no heartbeat of %s", store.Name)
		}
	}
	return nil
}

// flotilla runs a command against the cluster.
func (s *scene) flotilla(args ...string) {
	s.t.Helper()
	args = append(args, "--scheduler", strings.Join(s.Endpoints(), ","))
	out, err := exec.CommandContext(s.t.Context(), s.Scheduler.Path, args...).CombinedOutput()
	require.NoError(s.t, err, "flotilla %s: %s", strings.Join(args, " "), out)
}
