package links

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	writePause = time.Second // on average, between two transactions of a writer
	retryPause = 200 * time.Millisecond
)

// load is all that uses the cluster.
type load struct {
	*cluster
	gateways []*gatewayLoad
	backup   *chain
	history  *history

	writing     context.Context
	stopWriting context.CancelFunc
	writers     sync.WaitGroup
}

// gatewayLoad is the part of the load that goes through one gateway.
type gatewayLoad struct {
	*process.Gateway
	kv     pb.KVClient
	writes []*progress // by region
	watch  *watch
}

func startLoad(c *cluster) *load {
	l := &load{cluster: c, history: &history{start: time.Now()}}
	for _, g := range c.Gateways {
		conn, err := network.Dial(g.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(c.t, err)
		c.t.Cleanup(func() { _ = conn.Close() })
		l.gateways = append(l.gateways, &gatewayLoad{Gateway: g, kv: pb.NewKVClient(conn)})
	}

	c.await("the cluster is transactional", func() error {
		_, err := l.gateways[0].kv.Put(c.t.Context(), &pb.PutRequest{Txn: true, Key: []byte("first"), Value: []byte("1")})
		return err
	})
	l.backup = startChain(c)
	_, empty := l.readAll()

	l.writing, l.stopWriting = context.WithCancel(c.t.Context())
	c.t.Cleanup(l.writers.Wait)
	for _, g := range l.gateways {
		g.watch = startWatch(c.t, g.kv, empty)
		for region := range regions {
			g.writes = append(g.writes, &progress{name: "writing " + keyOf(region)})
		}

		// The pairs of keys overlap in a ring, so that a gateway also meets locks whose primary
		// keys are on a store that it cannot reach.
		for region := range busyRegions {
			l.writers.Go(func() {
				for l.pause(writePause/2 + rand.N(writePause)) {
					l.write(g, region, keyOf((region+1)%busyRegions))
				}
			})
		}
	}
	return l
}

// pause paces a writer, and reports whether it should continue.
func (l *load) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-l.writing.Done():
	}
	return l.writing.Err() == nil
}

// write appends to a region's key and to other keys, and retries until that succeeds.
func (l *load) write(g *gatewayLoad, region int, others ...string) {
	for {
		err := l.history.appendTo(l.t.Context(), g.kv, append([]string{keyOf(region)}, others...))
		if errors.Is(err, errConflict) {
			err = nil // this is service too, and an unlucky writer can lose many times in a row
		}
		g.writes[region].record(err)
		if err == nil || !l.pause(rand.N(2*retryPause)) {
			return
		}
	}
}

// firstWrite returns from when a region is written during a cut.
func firstWrite(during period, region int) time.Time {
	if region >= busyRegions+earlyRegions {
		return during.from.Add(recoveryLimit)
	}
	return during.from
}

// wakeRegions schedules one write through each gateway to each hibernating region.
func (l *load) wakeRegions(during period) {
	for _, g := range l.gateways {
		for region := busyRegions; region < regions; region++ {
			l.writers.Go(func() {
				if l.pause(time.Until(firstWrite(during, region)) + rand.N(retryPause)) {
					l.write(g, region)
				}
			})
		}
	}
}

// awaitService waits until both gateways are ready and serve, and the backup advances.
func (l *load) awaitService() {
	now := time.Now()
	l.await("everything serves", func() error {
		err := l.backup.succeededAfter(now)
		for _, g := range l.gateways {
			err = errors.Join(err, g.Ready(l.t.Context()), g.watch.succeededAfter(now))
			for _, p := range g.writes[:busyRegions] {
				err = errors.Join(err, p.succeededAfter(now))
			}
		}
		return err
	})
}

func (l *load) readAll() (found lists, at client.Position) {
	var keys []string
	for region := range regions {
		keys = append(keys, keyOf(region))
	}
	l.await("all keys are read", func() (err error) {
		found, at, err = l.history.read(l.t.Context(), l.gateways[0].kv, keys)
		return err
	})
	return found, at
}

// checkData ends the writes, and checks the history, the watches and the backup.
func (l *load) checkData(during period) {
	l.stopWriting()
	l.writers.Wait()
	final, end := l.readAll()
	l.history.check(l.t)

	for _, g := range l.gateways {
		l.await("the watch has caught up", func() error { return g.watch.reached(end.Time) })
		g.watch.stop()
		require.Equal(l.t, final, g.watch.replay(end.Time), "the watch through %s", g.Name)
	}

	l.await("the backup has caught up", func() error { return l.backup.reached(end.Time) })
	middle := client.TimestampOf(during.from.Add(recoveryLimit))
	l.backup.checkRestores(map[client.Timestamp]lists{middle: l.gateways[0].watch.replay(middle), end.Time: final})
}
