package outagehook

import (
	"context"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

// Sync reports when a store has run, and returns the times at which the cluster has not. It sets the
// request's cluster id. The response is nil if the scheduler's release records no outages.
type Sync func(context.Context, *schedulerpb.SyncOutagesRequest) (*schedulerpb.SyncOutagesResponse, error)

// SyncOf takes a *Client of package scheduler/client, which sets this variable.
var SyncOf func(client any) Sync
