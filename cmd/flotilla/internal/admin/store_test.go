package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// A removal prints the next steps, whether the store is up or down.
func TestARemovalSaysWhatHappensNext(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	removal := func(name string, silent time.Duration, change func(*admin.Store)) string {
		s := &admin.Store{}
		s.Store.ID, s.Store.Address, s.Store.StateName, s.Store.NodeStateName = 3, "a:1", name, "Removing"
		s.Store.LastHeartbeat, s.Status.RegionCount, s.Status.UsedSize = now.Add(-silent).UnixNano(), 2, "3GiB"
		change(s)
		var out strings.Builder
		printRemoval(&out, s, now)
		return out.String()
	}
	asItIs := func(*admin.Store) {}
	require.Equal(t, "store 3 is leaving: 2 replicas to move\n"+
		"It must keep running until it is removed: the others copy its 3GiB, a few replicas at a time to each.\n"+
		"flotilla store list shows the progress; flotilla store keep 3 cancels the removal.\n", removal("Offline", time.Second, asItIs))
	for name, silent := range map[string]time.Duration{"Disconnected": time.Minute, "Down": time.Hour, "Offline": time.Minute} {
		text := removal(name, silent, asItIs)
		require.NotContains(t, text, "must keep running")
		require.Contains(t, text, "need not come back: its replicas are rebuilt")
		require.Contains(t, text, "also at the same address (a:1)")
	}
	needed := removal("Down", time.Hour, func(s *admin.Store) { s.Leaving = &admin.Leaving{Stuck: 2} })
	require.Contains(t, needed, "Keep its disk, and restart it if at all possible: 2 regions may need it")
	require.NotContains(t, needed, "need not come back")
	require.Contains(t, removal("Down", time.Hour, func(s *admin.Store) { s.Leaving = &admin.Leaving{Off: true, WaitsFor: "nothing moves"} }),
		"store 3 is leaving: 2 replicas to move; nothing moves\nTo move the replicas, run flotilla config set schedule.enable-replica-checker=true")
	require.Contains(t, removal("Offline", 0, func(s *admin.Store) { s.Leaving = &admin.Leaving{Progress: 0.999, LeftSeconds: 89.7} }),
		"2 replicas to move, 99 % done (about 1m30s to go)")
	require.Equal(t, " (about 30s to go)", timeLeft(time.Minute, 20, 10))
	require.Empty(t, timeLeft(time.Minute, -1, 10))
	require.Empty(t, timeLeft(time.Second, 20, 10))
	require.Empty(t, timeLeft(time.Minute, 1, 400))
	require.Contains(t, removal("Up", 0, func(s *admin.Store) { s.Status.RegionCount = 0 }), "holds nothing and is removed now")
}

// Moving a store's replicas takes hours, in which the scheduler may restart.
func TestAWaitOutlivesARestartOfTheScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := func(name, node string, regions int) *admin.Store {
			s := &admin.Store{}
			s.Store.ID, s.Store.StateName, s.Store.NodeStateName, s.Status.RegionCount = 3, name, node, regions
			return s
		}
		follow := func(steps ...any) (said string, err error) {
			var told strings.Builder
			_, err = followDrain(t.Context(), &command.Console{Err: &told}, store("Offline", "Removing", 2), func(context.Context) (*admin.Store, json.RawMessage, error) {
				step := steps[0]
				steps = steps[1:]
				if err, failed := step.(error); failed {
					return nil, nil, err
				}
				return step.(*admin.Store), nil, nil
			})
			require.Empty(t, steps)
			return told.String(), err
		}
		away := &scheduler.Unavailable{Endpoints: []string{"a:1"}, Cause: errors.New("connection refused")}
		said, err := follow(away, away, &admin.Error{StatusCode: http.StatusServiceUnavailable, Message: "not leader"},
			store("Offline", "Removing", 1), away, store("Tombstone", "Removed", 0))
		require.NoError(t, err)
		require.Equal(t, "scheduler a:1: unavailable: connection refused; still waiting\n"+
			"store 3 is leaving: 1 replica to move\n"+
			"scheduler a:1: unavailable: connection refused; still waiting\n", said)
		_, err = follow(store("Up", "Serving", 2))
		require.ErrorContains(t, err, "its removal was canceled")
		_, err = follow(&admin.Error{StatusCode: http.StatusForbidden, Message: "not allowed"})
		require.ErrorContains(t, err, "not allowed")
	})
}

func TestTheListOfStoresShowsReleasesAndSilence(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	store := func(id uint64, release, commit string) *admin.Store {
		s := &admin.Store{}
		s.Store.ID, s.Store.StateName, s.Store.LastHeartbeat, s.Store.Release, s.Store.GitHash = id, "Up", now.UnixNano(), release, commit
		return s
	}
	list := []*admin.Store{store(1, "v2", "0123456789"), store(2, "", "28a925c0123-dirty"), store(3, "", "unknown")}
	list[2].Silence = &admin.Silence{Repair: "the replacement of its replicas begins in 29m"}
	var out strings.Builder
	printStores(&out, list, now)
	require.Regexp(t, `(?m)^ +1 +up .* v2 *\n +2 +up .* unknown \(commit 28a925c-dirty\) *\n +3 +does not answer .* unknown *$`, out.String())
	require.Contains(t, out.String(), "store 3 does not answer: the replacement of its replicas begins in 29m\n"+unknownRelease)
}
