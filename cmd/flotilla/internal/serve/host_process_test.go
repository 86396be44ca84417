package serve

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/kv/node"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// fakeHost runs a hostProcess whose roles start and fail as the test says.
type fakeHost struct {
	roles  map[string]*fakeRole
	closed []string
	state  string // the last that systemd was told
	signal func()
	result chan error
}

type fakeRole struct {
	name   string
	host   *fakeHost
	starts chan error // the result of each start, for which the start waits
	done   chan error

	recovery *survivor.Request // of the last start
}

func (r *fakeRole) Done() <-chan error { return r.done }

func (r *fakeRole) Close(context.Context) error {
	time.Sleep(time.Second) //sleep: in a bubble; a role that is stopped too early would close first
	if r.name == "gateway" {
		time.Sleep(time.Second) //sleep: likewise
	}
	r.host.closed = append(r.host.closed, r.name)
	return nil
}

// withHost runs a test in a bubble, as under systemd.
func withHost(t *testing.T, test func(*testing.T, *fakeHost)) {
	t.Setenv("NOTIFY_SOCKET", "unused")
	synctest.Test(t, func(t *testing.T) {
		h := &fakeHost{roles: make(map[string]*fakeRole), result: make(chan error, 1)}
		p := &hostProcess{log: slog.New(slog.DiscardHandler), notify: func(state string) { h.state = state }, pause: restartPause}
		for _, name := range []string{"gateway", "store", "scheduler"} {
			r := &fakeRole{name: name, host: h, starts: make(chan error), done: make(chan error)}
			h.roles[name] = r
			p.add(name, service{time.Minute, func(ctx context.Context, recovery *survivor.Request) (role, error) {
				r.recovery = recovery
				select {
				case err := <-r.starts:
					return r, err
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}})
		}

		ctx, cancel := context.WithCancelCause(context.Background())
		h.signal = func() { cancel(command.EndedBy(syscall.SIGTERM)) }
		go func() { h.result <- p.run(ctx) }()
		test(t, h)

		for _, r := range p.roles { // a real process would have ended them
			r.stop(nil)
		}
		time.Sleep(time.Minute) //sleep: in a bubble
	})
}

func (h *fakeHost) start(err error, names ...string) {
	for _, name := range names {
		h.roles[name].starts <- err
	}
	synctest.Wait()
}

func (h *fakeHost) isReady() bool { return strings.HasPrefix(h.state, "READY=1") }

func TestRolesStopInOrder(t *testing.T) {
	withHost(t, func(t *testing.T, h *fakeHost) {
		h.start(nil, "scheduler", "gateway")
		require.False(t, h.isReady())
		h.start(nil, "store")
		require.True(t, h.isReady())

		h.signal()
		require.NoError(t, <-h.result)
		assert.Equal(t, []string{"gateway", "store", "scheduler"}, h.closed)
		assert.Equal(t, stateStopping, h.state)
	})
}

func TestASignalEndsAStoreThatWaits(t *testing.T) {
	withHost(t, func(t *testing.T, h *fakeHost) {
		h.start(nil, "scheduler", "gateway")
		h.signal()
		assert.Equal(t, 143, command.ExitCode(<-h.result))
		assert.Equal(t, []string{"gateway", "scheduler"}, h.closed)
	})
}

func TestTheSchedulerRunsWhileTheStoreCannotStart(t *testing.T) {
	withHost(t, func(t *testing.T, h *fakeHost) {
		h.start(nil, "scheduler", "gateway")
		h.start(&scheduler.Refused{}, "store", "store")
		require.False(t, h.isReady())
		require.Contains(t, h.state, "the store cannot run yet")

		h.start(nil, "store")
		assert.Equal(t, stateReady, h.state)
		assert.Empty(t, h.closed)
	})
}

func TestADamagedStoreStopsTheOthersInOrder(t *testing.T) {
	withHost(t, func(t *testing.T, h *fakeHost) {
		h.start(nil, "scheduler", "gateway")
		h.start(syscall.EIO, "store")

		err := <-h.result
		require.ErrorIs(t, err, syscall.EIO)
		assert.Contains(t, command.Describe(err, "flotilla server"), "leave store out")
		assert.Equal(t, []string{"gateway", "scheduler"}, h.closed)
	})
}

func TestAFailedDiskEndsTheProcessAtOnce(t *testing.T) {
	for _, name := range []string{"store", "scheduler"} {
		withHost(t, func(t *testing.T, h *fakeHost) {
			h.start(nil, "scheduler", "gateway", "store")
			h.roles[name].done <- syscall.ENOSPC

			err := <-h.result
			require.ErrorIs(t, err, syscall.ENOSPC)
			assert.False(t, isTemporary(err))
			assert.Empty(t, h.closed)
		})
	}
}

func TestTheProcessEndsWithTheLastRejectedRole(t *testing.T) {
	withHost(t, func(t *testing.T, h *fakeHost) {
		h.start(nil, "scheduler")
		h.start(&node.AddressTaken{Store: 1}, "store")
		h.start(nil, "gateway")
		require.True(t, h.isReady())
		require.Contains(t, h.state, "the store is down")

		h.roles["scheduler"].done <- &server.NotMember{Why: "it was removed"}
		time.Sleep(time.Minute) //sleep: in a bubble
		synctest.Wait()
		require.Equal(t, []string{"scheduler"}, h.closed)
		require.Empty(t, h.result)

		h.roles["gateway"].done <- &server.NotMember{}
		assert.Equal(t, command.ExitPrecondition, command.ExitCode(<-h.result))
	})
}

func TestAGatewayAndARecoveringSchedulerStartAgainAlone(t *testing.T) {
	withHost(t, func(t *testing.T, h *fakeHost) {
		h.start(nil, "scheduler", "gateway", "store")
		h.roles["gateway"].done <- errors.New("accept connections")
		h.start(nil, "gateway")
		h.roles["scheduler"].done <- &survivor.Restart{Request: survivor.Request{Cluster: 7}}
		h.start(nil, "scheduler")

		assert.Equal(t, &survivor.Request{Cluster: 7}, h.roles["scheduler"].recovery)
		assert.Equal(t, []string{"gateway", "scheduler"}, h.closed)
		assert.Equal(t, stateReady, h.state)
		assert.Empty(t, h.result)
	})
}
