package links

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
)

// watch follows all lists through one gateway, and resumes if its stream fails.
type watch struct {
	progress
	t    *testing.T
	stop func()

	// These belong to the watch's goroutine until stop returns.
	resolved client.Position
	puts     []*pb.WatchResponse
}

func startWatch(t *testing.T, kv pb.KVClient, since client.Position) *watch {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &watch{progress: progress{name: "the watch"}, t: t, resolved: since}
	w.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(w.stop)

	running.Go(func() {
		repeat(ctx, retryPause, func() { w.record(w.receive(ctx, kv)) })
	})
	return w
}

// receive reads one stream until it fails.
func (w *watch) receive(ctx context.Context, kv pb.KVClient) error {
	unresolved := func(e *pb.WatchResponse) bool { return client.Timestamp(e.CommitTs) > w.resolved.Time }
	w.puts = slices.DeleteFunc(w.puts, unresolved) // the new stream repeats them

	stream, err := kv.Watch(ctx, &pb.WatchRequest{Prefix: []byte(keyPrefix), Since: w.resolved.String()})
	if err != nil {
		return err
	}
	for {
		e, err := stream.Recv()
		if err != nil {
			return err
		}

		at, err := client.ParsePosition(e.Position)
		switch {
		case e.Event == pb.WatchResponse_PUT && unresolved(e):
			w.puts = append(w.puts, e)
		case e.Event == pb.WatchResponse_RESOLVED && err == nil && at.Time >= w.resolved.Time:
			w.resolved = at
			w.advance(at.Time)
		default:
			w.t.Errorf("after position %v, the watch sends %v", w.resolved, e)
		}
	}
}

// replay returns the lists at a time. Each put must add one element to its list, which rules out
// lost, repeated and reordered events. The puts of a transaction must have the same commit time.
func (w *watch) replay(at client.Timestamp) lists {
	state, commits := lists{}, map[string]uint64{}
	for _, e := range w.puts {
		if client.Timestamp(e.CommitTs) > at {
			continue
		}
		key, value := string(e.Key), string(e.Value)
		comma := strings.LastIndexByte(value, ',')
		before, element := value[:max(comma, 0)], value[comma+1:]

		require.Equal(w.t, state[key], before, "what the watch has sent of %s before element %s", key, element)
		if commit, ok := commits[element]; ok {
			require.Equal(w.t, commit, e.CommitTs, "the commit time of element %s", element)
		}
		state[key], commits[element] = value, e.CommitTs
	}
	return state
}
