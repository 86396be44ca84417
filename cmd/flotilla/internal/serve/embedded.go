package serve

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// readyTimeout limits the start of the cluster of demo and dev.
const readyTimeout = 60 * time.Second

// errNoSchedulers rejects the value that package embedded takes for its default.
var errNoSchedulers = command.Usage(fmt.Errorf("--schedulers 0 is not between 1 and %d", server.MaxMembers))

// runEmbedded validates the flags of demo or dev, opens the log, and calls run with a context
// that a signal ends.
func runEmbedded(con *command.Console, b Build, o embedded.Options, logs *logFlags, run func(context.Context, embedded.Options) error) error {
	if err := o.Validate(); errors.As(err, new(*embedded.BadOption)) {
		return command.Usage(fmt.Errorf("--%w", err)) // the flags have the options' names
	} else if err != nil {
		return err
	}
	log, err := logs.open(con.Err)
	if err != nil {
		return err
	}
	o.Logger, o.LogLevel, o.GitHash, o.NewRaft = log.Logger, log.level, b.Commit, b.NewRaft
	o.Release = b.Release
	ctx, stop := command.UntilSignal(context.Background(), log.reopen)
	defer stop()
	return log.logExit(run(ctx, o))
}

// browseKeys turns a scheduler's key browser on.
func browseKeys(s *server.Options) { s.Config.Console.BrowseKeys = true }

func consoleURL(cluster *embedded.Cluster) string {
	return "http://" + cluster.Endpoint() + "/console/"
}

func serveEmbedded(ctx context.Context, cluster localCluster) error {
	if err := await(ctx, cluster, notify); err != nil {
		return err
	}
	return closeWithin(cluster, time.Duration(node.DefaultConfig().Server.DrainTimeout))
}

// abort closes the cluster after err, and returns the error to report.
func abort(ctx context.Context, cluster *embedded.Cluster, err error) error {
	_ = cluster.Close(context.WithoutCancel(ctx)) // report the first error
	return command.Interrupted(ctx, err)
}
