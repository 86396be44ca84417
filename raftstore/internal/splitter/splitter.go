package splitter

import (
	"context"
	"log/slog"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// Options connect a Splitter to its store.
type Options struct {
	Engine      engine.Engine
	Scheduler   worker.Scheduler // nil: no splits
	Limits      worker.SplitLimits
	KeyMaxBytes int
	RetryAfter  time.Duration // the hint to a caller whose split has got no ids

	// AlignSplitKey and AdmitSplit are those of raftstore.Options, and may be nil.
	AlignSplitKey func(key []byte) []byte
	AdmitSplit    func(ctx context.Context, keys [][]byte) error

	// Lead returns the view of a region, or an error unless this store leads it at ref's epoch.
	Lead func(ref region.Ref) (*peer.View, error)

	// Admin and SubmitAdmin propose a command, as the methods of raftstore.Store do.
	Admin       func(context.Context, region.Ref, *raft_cmdpb.AdminRequest) (*raft_cmdpb.AdminResponse, error)
	SubmitAdmin func(region.Ref, *raft_cmdpb.AdminRequest, func(*raft_cmdpb.AdminResponse, error))

	Tell    func(region uint64, m peer.Msg)               // sends m to the region's peer
	Reject  func(region, mark uint64, err error)          // reports that the scheduler's command failed
	Suspect func(region uint64, err error) (damaged bool) // reports an error of a scan
	Yield   func() bool                                   // reports whether scans should pause for writes

	Pacer  *env.Pacer           // of surveys; see SurveyBytes
	Now    func() time.Duration // the monotonic clock
	Logger *slog.Logger
	Scans  prometheus.Observer // the duration of each scan
}

// Splitter holds the queues of scans and splits. Its methods are safe for concurrent use.
type Splitter struct {
	options Options
	checks  *loop.Worker[sizeCheck] // regions that may be too large
	surveys *loop.Worker[sizeCheck] // regions of unknown or outdated size; rate limited
	splits  *loop.Worker[splitTask]
}

// New returns a Splitter. It works only while its Workers run.
func New(o Options) *Splitter {
	sp := &Splitter{options: o}
	sp.checks = loop.NewWorker(queuedChecks, sp.check)
	sp.surveys = loop.NewWorker(queuedChecks, sp.survey)
	sp.splits = loop.NewWorker(queuedSplits, sp.split)
	return sp
}

// Worker is a loop.Worker of any item type.
type Worker interface {
	Step(context.Context) bool
	Run(context.Context)
}

// Workers returns the background workers, which the store runs or steps in this order.
func (sp *Splitter) Workers() []Worker { return []Worker{sp.checks, sp.surveys, sp.splits} }

// The limits of the queues. The sender of a dropped request repeats it.
const (
	queuedChecks = 1 << 16 // room for every region of a large store
	queuedSplits = 1 << 10
)
