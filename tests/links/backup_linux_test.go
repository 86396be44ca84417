package links

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// chain is a process of `backup follow`, and its directory.
type chain struct {
	progress
	source *cluster
	follow *process.Process
	url    string
}

// startChain returns when the full backup is complete.
func startChain(source *cluster) *chain {
	t, url := source.t, filepath.Join(source.dir, "backup")
	follow, err := process.Start(process.Command{
		Name: "follow", Dir: source.dir, Path: source.binary, Env: []string{source.stateVariable()},
		Args: []string{"backup", "follow", url, "--interval", "1s", source.schedulerFlag()},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = follow.Kill() })

	c := &chain{progress: progress{name: "the backup"}, source: source, follow: follow, url: url}
	var running sync.WaitGroup
	running.Go(func() { repeat(t.Context(), sampleInterval, c.readPosition) })
	t.Cleanup(running.Wait)

	source.await("the full backup is complete", func() error { return c.reached(1) })
	return c
}

func (c *chain) readPosition() {
	switch list, err := backup.List(c.source.t.Context(), c.url); {
	case err != nil:
		c.record(err)
	case len(list) != 1 || len(list[0].Restorable) != 1:
		c.record(fmt.Errorf("%s does not hold one complete chain without a gap", c.url))
	default:
		c.advance(client.Timestamp(list[0].Restorable[0].ToTimestamp))
	}
}

// checkRestores stops the backup, and restores some of its times into a new cluster.
func (c *chain) checkRestores(expected map[client.Timestamp]lists) {
	t := c.source.t
	require.NoError(t, c.follow.Stop(time.Minute))

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	target, err := process.StartCluster(ctx, process.ClusterOptions{Binary: c.source.binary, Dir: filepath.Join(c.source.dir, "restored"), Stores: 1})
	require.NoError(t, err)
	defer func() { _ = target.Kill() }()
	kv, err := client.Dial(ctx, target.Endpoints(), nil, client.Options{})
	require.NoError(t, err)
	defer kv.Close()

	for at, want := range expected {
		prefix := fmt.Sprint(at, "/")
		_, err := c.source.run(ctx, "restore", c.url, "--at", fmt.Sprint(at), "--to-prefix", prefix, "--scheduler", target.Scheduler.Address)
		require.NoError(t, err)

		got, from := lists{}, []byte(prefix+keyPrefix)
		for row, err := range (bulk.Cluster{KV: kv, Transactional: true}).Rows(ctx, 0, from, base.PrefixEnd(from)) {
			require.NoError(t, err)
			got[strings.TrimPrefix(string(row.Key), prefix)] = string(row.Value)
		}
		require.Equal(t, want, got, "the backup of %v", at.Time())
	}
}
