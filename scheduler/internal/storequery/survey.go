package storequery

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

const (
	// surveyTimeout limits a store's response, and contactTimeout is added if it contacts others.
	surveyTimeout  = 2 * time.Second
	contactTimeout = 10 * time.Second
)

// survey asks the stores that are the keys of contacts to contact the listed ones.
func (q *StopQuery) survey(ctx context.Context, contacts map[uint64][]uint64) canstop.Survey {
	ask := func(ctx context.Context, store uint64, conn storecall.Conn) (*inspectpb.SurveyResponse, error) {
		timeout := surveyTimeout
		if len(contacts[store]) > 0 {
			timeout += contactTimeout
		}
		call, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()

		client := inspectpb.NewInspectClient(conn)
		request := &inspectpb.SurveyRequest{ClusterId: q.Cluster.ID(), StoreId: store, Contact: contacts[store]}
		return client.Survey(call, request, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	}

	survey := make(canstop.Survey)
	for _, result := range storecall.Some(ctx, q.Pool, slices.Sorted(maps.Keys(contacts)), surveyTimeout+contactTimeout, ask) {
		if result.Err == nil {
			survey[result.Store] = result.Value
		}
	}
	return survey
}
