package storequery

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

const (
	// surveyTimeout limits a store's response, and contactTimeout is added if it contacts others.
	surveyTimeout  = 2 * time.Second
	contactTimeout = 10 * time.Second

	// olderSurveyTimeout is for a store that needs one call for each region.
	olderSurveyTimeout = 20 * time.Second
)

// survey asks the stores that are the keys of contacts to contact the listed ones.
func (q *StopQuery) survey(ctx context.Context, regions []canstop.Region, contacts map[uint64][]uint64) canstop.Survey {
	ask := func(ctx context.Context, store uint64, conn storecall.Conn) (canstop.Store, error) {
		timeout := surveyTimeout
		if len(contacts[store]) > 0 {
			timeout += contactTimeout
		}
		call, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()

		client := inspectpb.NewInspectClient(conn)
		request := &inspectpb.SurveyRequest{ClusterId: q.Cluster.ID(), StoreId: store, Contact: contacts[store]}
		response, err := client.Survey(call, request, grpc.MaxCallRecvMsgSize(math.MaxInt32))
		if storecall.OlderRelease(err) {
			return q.surveyOlder(ctx, client, store, regions)
		}
		return canstop.Store{SurveyResponse: response}, err
	}

	survey := make(canstop.Survey)
	for _, result := range storecall.Some(ctx, q.Pool, slices.Sorted(maps.Keys(contacts)), olderSurveyTimeout, ask) {
		if result.Err == nil {
			survey[result.Store] = result.Value
		}
	}
	return survey
}

// surveyOlder asks a store of an earlier release for one replica after the other.
func (q *StopQuery) surveyOlder(ctx context.Context, client inspectpb.InspectClient, store uint64, regions []canstop.Region) (canstop.Store, error) {
	s := canstop.OlderStore()
	for _, r := range regions {
		if !slices.Contains(r.Stores(), store) {
			continue
		}

		state, err := client.Replica(ctx, &inspectpb.ReplicaRequest{ClusterId: q.Cluster.ID(), StoreId: store, RegionId: r.Meta.Id})
		switch {
		case err == nil:
			s.Replicas[r.Meta.Id] = state
		case storecall.OlderRelease(err):
			s.NoReplicas = true
			return s, nil
		case status.Code(err) != codes.NotFound:
			return s, err
		}
	}
	return s, nil
}
