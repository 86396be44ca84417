//go:build unix

package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/codec"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// frozenGoal is how long a call may wait for a store that does not answer any more although
// its connection lives, until another one serves it. frozenLimit leaves room for a loaded
// machine; gRPC alone notices after 13 s.
const (
	frozenGoal  = 3 * time.Second
	frozenLimit = 9 * time.Second
)

// TestStoppedLeaderAnswersNothingOld stops a leader where it is, until another one
// leads and has acknowledged a newer value. Reads were sent to the old leader
// meanwhile: they wait in its sockets, and are the first thing it does when it goes on,
// perhaps before it looks at a clock or hears of a later term. None may be answered
// with the old value.
func TestStoppedLeaderAnswersNothingOld(t *testing.T) {
	t.Parallel()
	c, _ := quiet(t)
	kv := dial(t, c, client.Options{RawOnly: true, Patience: 500 * time.Millisecond})
	ids, err := scheduler.New(within(t, 10*time.Second), []string{c.Scheduler.Address}, scheduler.Options{})
	check(t, err)
	t.Cleanup(ids.Close)
	ordinary := dial(t, c, client.Options{RawOnly: true})
	key := []byte("stopped")
	for n := range 3 {
		check(t, putUntilAcknowledged(within(t, operationLimit), kv, string(key), 2*n))
		leader := leaderOf(t, c)
		read := readerOf(t, ids, leader, key)
		if value, err := read(within(t, 10*time.Second)); err != nil || !began(value, 2*n) {
			t.Fatalf("the leader answers %q, %v", value, err)
		}
		waiting := make(chan time.Duration, 3)
		check(t, leader.Pause())
		check(t, silent(read))
		for _, call := range []func() error{
			func() error { _, _, err := ordinary.Get(within(t, 30*time.Second), key); return err },
			func() error { _, _, err := ordinary.GetKeyTTL(within(t, 30*time.Second), key); return err },
			func() error { return putUntilAcknowledged(within(t, 30*time.Second), ordinary, "frozen", n) },
		} {
			go func() {
				start := time.Now()
				if err := call(); err != nil {
					t.Errorf("round %d: %v", n, err)
				}
				waiting <- time.Since(start)
			}()
		}
		const readers = 8
		type answer struct {
			value string
			err   error
		}
		answers := make(chan answer, readers)
		for range readers {
			go func() {
				value, err := read(within(t, 30*time.Second))
				answers <- answer{value, err}
			}()
		}
		check(t, putUntilAcknowledged(within(t, 30*time.Second), kv, string(key), 2*n+1))
		for range cap(waiting) {
			waited := <-waiting
			t.Logf("round %d: a call waited %v for a frozen store", n, waited.Round(time.Millisecond))
			if waited > frozenLimit {
				t.Errorf("that is longer than %v", frozenLimit)
			} else if waited > frozenGoal {
				t.Logf("GOAL MISSED: at most %v", frozenGoal)
			}
		}
		check(t, leader.Resume())
		for range readers {
			if a := <-answers; a.err == nil && !began(a.value, 2*n+1) {
				t.Errorf("round %d: %q was read after a newer value had been acknowledged", n, a.value)
			}
		}
		check(t, c.WaitCaughtUp(within(t, 30*time.Second)))
	}
}

// silent waits until a store answers nothing: a signal needs a moment to stop all
// threads of a process.
func silent(read func(context.Context) (string, error)) error {
	for range 20 {
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		_, err := read(ctx)
		cancel()
		if status.Code(err) == codes.DeadlineExceeded {
			return nil
		}
	}
	return errors.New("a stopped process answers")
}

// began says that a value was written by putUntilAcknowledged with that number.
func began(value string, n int) bool {
	var got, attempt int
	_, err := fmt.Sscanf(value, "%d/%d", &got, &attempt)
	return err == nil && got == n
}

// readerOf asks one store for a key, as if it led the region. Its error is that of
// the call or of the region.
func readerOf(t *testing.T, ids *scheduler.Client, store *process.Role, key []byte) func(context.Context) (string, error) {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+store.Address,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()))
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	region, err := ids.GetRegion(within(t, 10*time.Second), key)
	check(t, err)
	self, err := store.StoreStatus(within(t, 10*time.Second))
	check(t, err)
	request := &kvrpcpb.RawGetRequest{Key: key, Context: &kvrpcpb.Context{RegionId: region.Meta.Id, RegionEpoch: region.Meta.RegionEpoch}}
	for _, p := range region.Meta.Peers {
		if p.StoreId == self.StoreID {
			request.Context.Peer = p
		}
	}
	return func(ctx context.Context) (string, error) {
		answer, err := tikvpb.NewTikvClient(conn).RawGet(ctx, request)
		switch {
		case err != nil:
			return "", err
		case answer.RegionError != nil:
			return "", fmt.Errorf("%s", answer.RegionError.Message)
		case answer.Error != "":
			return "", fmt.Errorf("%s", answer.Error)
		}
		return string(answer.Value), nil
	}
}
