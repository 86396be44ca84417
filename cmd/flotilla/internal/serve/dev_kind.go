package serve

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

func withScheduler(ctx context.Context, cluster *embedded.Cluster, do func(*scheduler.Client) error) error {
	local := command.Cluster{Scheduler: cluster.Endpoint(), Timeout: readyTimeout}
	return local.Connect(ctx, client.Options{}, func(s *scheduler.Client, _ *client.Client) error { return do(s) })
}

// chooseKind reads the flags of dev and demo that choose a kind. Without any, the kind is empty.
func chooseKind(raw, txn, etcd bool) (kind.Kind, error) {
	switch {
	case raw && (txn || etcd):
		return "", command.Usage(errors.New("--raw cannot be combined with --txn or --etcd, which need transactional keys"))
	case raw:
		return kind.Raw, nil
	case txn:
		return kind.Transactional, nil
	}
	return "", nil
}

// decideKind also works for a directory whose cluster has not been written to yet.
func decideKind(ctx context.Context, cluster *embedded.Cluster, wanted kind.Kind) error {
	return withScheduler(ctx, cluster, func(s *scheduler.Client) error {
		is, err := s.DecideKind(ctx, wanted)
		if err == nil && is != wanted {
			return command.Advise(command.NotMet(fmt.Sprintf("this cluster holds %s keys, and cannot become %s", is, wanted)),
				"another --data-dir")
		}
		return err
	})
}

// noteRawCluster waits until the cluster has a kind, and tells the user if that is raw.
func noteRawCluster(ctx context.Context, con *command.Console, cluster *embedded.Cluster) {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()

	_ = withScheduler(ctx, cluster, func(s *scheduler.Client) error { // it fails only when the cluster ends
		for {
			is, _, err := command.KindOf(ctx, s)
			if is == kind.Raw {
				con.Notef("a raw write has made this cluster raw, so it has no transactions and no history; " +
					"for those, run flotilla dev with another --data-dir")
			}
			if err == nil && is != kind.Undecided {
				return nil
			}

			select {
			case <-tick.C:
			case <-ctx.Done():
				return nil
			}
		}
	})
}
