package core

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// cluster caches what the scheduler says about the kind of data.
type cluster struct {
	scheduler *scheduler.Client
	decided   atomic.Pointer[kind.Kind] // never changes once it is set
}

// HoldsRawKeys reports whether a request has found that the cluster holds raw keys. Later requests
// then need no scheduler for the regions that the service knows.
func (s *Service) HoldsRawKeys() bool {
	is := s.cluster.decided.Load()
	return is != nil && *is == kind.Raw
}

func (c *cluster) kind(ctx context.Context) (kind.Kind, error) {
	if is := c.decided.Load(); is != nil {
		return *is, nil
	}
	config, err := c.scheduler.GetClusterConfig(ctx)
	if errors.As(err, new(*scheduler.NotBootstrapped)) || err == nil && config == nil {
		return kind.Undecided, nil
	}
	if err != nil {
		return kind.Undecided, err
	}
	is := kind.Kind(extpb.Cluster(config).Kind())
	if is != kind.Undecided {
		c.decided.Store(&is)
	}
	return is, nil
}
