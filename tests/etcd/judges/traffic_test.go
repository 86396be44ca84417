package judges

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	recording "go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/tests/etcd/faults"
	"github.com/flotillakv/flotilla/tests/process"
)

// revisionsBetweenFaults takes the place of the minimal rate that etcd's own tests require.
const revisionsBetweenFaults = 200

// recordTraffic runs etcd's clients during the faults, and returns what they have seen.
func recordTraffic(t *testing.T, k *faults.Keyspace, load traffic.Traffic, compaction time.Duration,
	schedule []faults.Fault,
) []report.ClientReport {
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()

	endpoints := plainEndpoints(t, k)
	clients := recording.NewSet(identity.NewIDProvider(), time.Now())
	defer clients.Close()

	// The validation needs a read of the empty keyspace first, and a successful write last.
	own, err := clients.NewClient(endpoints)
	require.NoError(t, err)
	_, err = own.Get(ctx, "last")
	require.NoError(t, err)

	// Each gateway also has a watch of all keys, which must reach that write.
	lastRevision, watched := make(chan int64, 1), make(chan error, 1)
	defer close(lastRevision)
	go func() {
		watched <- recording.CollectClusterWatchEvents(ctx, recording.CollectClusterWatchEventsParam{
			Lg: zap.NewNop(), Endpoints: endpoints, MaxRevisionChan: lastRevision, ClientSet: clients,
		})
	}()

	stop := startTraffic(ctx, t, endpoints, clients, load, compaction)
	waitForWrites(ctx, t, own)

	// The faults may make all of the traffic's few compactions fail. The validation judges the result.
	_, _ = own.Compact(ctx, revisionsBetweenFaults/2)

	for _, i := range k.Cluster.Random.Perm(len(schedule)) {
		require.NoError(t, k.Inject(ctx, schedule[i], func(faults.Outage) { t.Log(schedule[i]) }))
		waitForWrites(ctx, t, own)
	}
	stop()

	last, err := own.Put(ctx, "last", "write")
	require.NoError(t, err)
	lastRevision <- last.Header.Revision

	select {
	case err := <-watched:
		require.NoError(t, err)
	case <-time.After(patience):
		t.Errorf("a watch has not reached revision %d", last.Header.Revision)
	}
	return clients.Reports()
}

// plainEndpoints returns addresses that lead to the gateways with the application's certificate,
// because etcd's recording clients have no setting for TLS.
func plainEndpoints(t *testing.T, k *faults.Keyspace) (addresses []string) {
	for i, endpoint := range k.Endpoints {
		secure := k.TLS.Clone()
		secure.ServerName, secure.NextProtos = k.Cluster.Hosts[i], []string{"h2"}

		link, err := process.NewTLSLink(strings.TrimPrefix(endpoint, "https://"), secure)
		require.NoError(t, err)
		t.Cleanup(link.Close)
		addresses = append(addresses, link.Address())
	}
	return addresses
}

// startTraffic starts clients that read and write, watch, and compact. Some of them use one gateway,
// and the others all three.
func startTraffic(ctx context.Context, t *testing.T, endpoints []string, clients *recording.ClientSet,
	load traffic.Traffic, compaction time.Duration,
) (stop func()) {
	var running sync.WaitGroup
	finish := make(chan struct{})
	profile := &traffic.KeyValueHigh

	requests := traffic.RunTrafficLoopParam{
		QPSLimiter:     rate.NewLimiter(rate.Limit(profile.MaximalQPS), profile.BurstableQPS),
		IDs:            clients.IdentityProvider(),
		LeaseIDStorage: identity.NewLeaseIDStorage(),
		KeyStore:       traffic.NewKeyStore(10, "key"),
		Storage:        traffic.NewKubernetesStorage(),
		Finish:         finish,

		NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(profile.MaxNonUniqueRequestConcurrency),
	}
	require.NoError(t, traffic.SimulateKeyValueTraffic(ctx, &running, profile, endpoints, clients, load, requests))

	watches := traffic.RunWatchLoopParam{
		Config:     traffic.WatchDefault,
		QPSLimiter: requests.QPSLimiter,
		KeyStore:   requests.KeyStore,
		Storage:    requests.Storage,
		Finish:     finish,
		Logger:     zap.NewNop(),
	}
	require.NoError(t, traffic.SimulateWatchTraffic(ctx, &running, &watches.Config, endpoints, clients, load, watches))

	compactor, err := clients.NewClient(endpoints)
	require.NoError(t, err)
	running.Go(func() {
		load.RunCompactLoop(ctx, compactor, traffic.RunCompactLoopParam{Period: compaction, Finish: finish})
	})

	return func() {
		close(finish)
		running.Wait()
	}
}

// waitForWrites waits until the traffic has added revisionsBetweenFaults revisions.
func waitForWrites(ctx context.Context, t *testing.T, kv clientv3.KV) {
	var goal int64
	require.NoError(t, process.Poll(ctx, 100*time.Millisecond, func() error {
		response, err := kv.Get(ctx, "last")
		if err != nil {
			return err
		}

		if goal == 0 {
			goal = response.Header.Revision + revisionsBetweenFaults
		}
		if response.Header.Revision < goal {
			return fmt.Errorf("the traffic has reached revision %d of %d", response.Header.Revision, goal)
		}
		return nil
	}))
}
