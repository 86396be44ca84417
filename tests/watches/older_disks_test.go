package watches

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/tests/rig"
)

// timestampWindow is so long that the scheduler's stored bound covers all that a test does between
// two restarts. The scheduler alone then cannot tell a crash from a copy of running servers.
const timestampWindow = time.Minute

// skippingClock lets an outage be long without a wait.
type skippingClock struct {
	env.Env
	skipped atomic.Int64
}

func (c *skippingClock) Now() time.Time { return c.Env.Now().Add(time.Duration(c.skipped.Load())) }

// diskStory is a cluster of one store, whose directories a test copies and restores.
type diskStory struct {
	*clientStory
	cluster *embedded.Cluster
	options embedded.Options
	clock   skippingClock
}

func startDiskStory(t *testing.T) *diskStory {
	testlength.SkipIfShort(t)
	t.Parallel()
	s := &diskStory{clock: skippingClock{Env: env.Real()}}
	s.options = embedded.Options{
		Dir: filepath.Join(t.TempDir(), "cluster"), Stores: 1, Engine: node.Pebble,
		AdjustStore: func(_ int, o *node.Options) { o.Host.Clock = &s.clock },
		AdjustScheduler: func(o *server.Options) {
			o.Host.Clock = &s.clock
			o.Config.TSOSaveInterval = quantity.Duration(timestampWindow)
			if s.cluster != nil { // the client knows only this address
				o.Config.ClientURLs = "http://" + s.cluster.Endpoint()
			}
		},
	}
	s.cluster = rig.StartEmbedded(t, s.options)

	kv := rig.Plaintext(t, s.cluster.Endpoint()).KV(client.Options{})
	s.clientStory = &clientStory{t: t, ctx: rig.Context(t), kv: kv}
	s.commit("1", "kept")
	return s
}

func (s *diskStory) stop() { require.NoError(s.t, s.cluster.Close(s.ctx)) }

func (s *diskStory) crash() {
	require.NoError(s.t, s.cluster.KillStore(s.ctx, 0))
	s.stop()
}

func (s *diskStory) start() {
	s.clock.skipped.Add(int64(3 * timestampWindow))
	s.cluster = rig.StartEmbedded(s.t, s.options)
}

// copyDisks returns the function that replaces the directories with their present contents.
func (s *diskStory) copyDisks() (restore func()) {
	var copied string
	wait.Until(s.t, "no file vanishes during the copy", func() bool {
		copied = filepath.Join(s.t.TempDir(), "copy")
		return os.CopyFS(copied, os.DirFS(s.options.Dir)) == nil
	})
	return func() {
		require.NoError(s.t, os.RemoveAll(s.options.Dir))
		require.NoError(s.t, os.Rename(copied, s.options.Dir))
	}
}

// resetsAfter returns the resets of a watch that resumes at a position.
func (s *diskStory) resetsAfter(p client.Position) []client.Event {
	return s.watch(client.Watch{After: p}).catchUp().byKind[client.EventReset]
}

func TestOlderDisksResetWatches(t *testing.T) {
	for _, servers := range []string{"stopped", "running"} {
		t.Run(servers, func(t *testing.T) {
			s := startDiskStory(t)
			plain := s.watch(client.Watch{Contents: true}).catchUp()
			ordered := s.watch(client.Watch{Contents: true, Transactions: true}).catchUp()
			beforeCopy := plain.position

			if servers == "stopped" {
				s.stop()
			}
			restore := s.copyDisks()
			if servers == "stopped" {
				s.start()
			}

			s.commit("2", "kept", "lost")
			lost := plain.catchUp().position
			ordered.catchUp()
			s.stop()
			restore()
			s.start()
			s.commit("3", "new")

			want := map[string]string{"kept": "1", "new": "3"}
			require.Equal(t, want, plain.catchUp().copied)
			require.Equal(t, want, ordered.catchUp().copied)
			require.Equal(t, want, s.watch(client.Watch{After: lost}).catchUp().copied)
			require.Empty(t, s.resetsAfter(beforeCopy))

			// An orderly restart must not erase what the cluster knows of the lost time.
			s.stop()
			s.start()
			require.NotEmpty(t, s.resetsAfter(lost))
			require.NotEmpty(t, s.resetsAfter(client.Position{Time: lost.Time}))
			require.Empty(t, s.resetsAfter(plain.position))

			lost.Time = client.TimestampOf(lost.Time.Time()) // as after a watch with Until
			require.NotEmpty(t, s.resetsAfter(lost))
		})
	}
}

func TestRestartsResetNoWatch(t *testing.T) {
	s := startDiskStory(t)
	running := s.watch(client.Watch{}).begin()

	s.commit("2", "a")
	mark := running.catchUp().position
	s.crash()
	s.start()
	require.Empty(t, s.resetsAfter(mark), "a mark before a crash")

	// The position of a scan or a transaction is later than all marks.
	read := client.Position{Cluster: mark.Cluster, Time: s.now()}
	s.stop()
	s.start()
	require.Empty(t, s.resetsAfter(read), "a read before a stop")

	down := client.TimestampOf(s.clock.Now().Add(-timestampWindow))
	require.Empty(t, s.resetsAfter(client.Position{Time: down}), "a clock's time in the outage")

	read.Time = s.now()
	require.NoError(t, s.cluster.StopScheduler(s.ctx))
	require.NoError(t, s.cluster.StartScheduler(s.ctx))
	require.Empty(t, s.resetsAfter(read), "a read before a new term of the scheduler")

	require.Empty(t, running.catchUp().byKind[client.EventReset])
}
