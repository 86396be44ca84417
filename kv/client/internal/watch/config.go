package watch

import (
	"context"
	"log/slog"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
)

// Config describes a watch, and the client that runs it.
type Config struct {
	changes.Options        // Contents needs no After, and BufferBytes has a default
	AfterCluster    uint64 // the cluster of the position, or 0

	ClusterID        uint64 // the client's, or 0
	KeyspaceID       uint32 // the client's, or 0
	V2, AllKeyspaces bool
	Budget           time.Duration // of the retries until a store serves the watch

	Cluster Cluster
	Keys    *scope.Keys
	Regions *cache.Cache
	IsFinal func(error) bool // reports whether an error of Regions is a refusal
	Env     env.Env
	Logger  *slog.Logger
}

// Cluster is the calls that a watch makes. All but Feed retry by themselves.
type Cluster interface {
	// Feed opens a stream, which ends with ctx. failed reports that an earlier one to the store has broken.
	Feed(ctx context.Context, store uint64, failed bool) (driver.FeedStream, error)

	// Now is client.Client.Now.
	Now(ctx context.Context) (uint64, error)

	// SafePoint returns the time up to which stores may delete old versions.
	SafePoint(ctx context.Context) (uint64, error)

	// Locks returns the first locks in a range that have started up to a time, and the key at which to
	// continue, which is empty after the last region.
	Locks(ctx context.Context, start, end []byte, upTo uint64) (page []*kvrpcpb.LockInfo, next []byte, err error)

	// Resolve ends locks of one transaction, unless it is alive.
	Resolve(ctx context.Context, held []*kvrpcpb.LockInfo) (alive bool, err error)
}

// Yield delivers an event of the cluster with an id, and reports whether the watch should continue.
type Yield func(e changes.Event, cluster uint64) bool
