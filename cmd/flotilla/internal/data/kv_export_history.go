package data

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

const laterTimeAdvice = "a later --at; flotilla gc show prints the safe point"

// checkHistories rejects a time that a keyspace of the export has given up. The scheduler accepts
// a hold at such a time, because it cannot know which keys the hold is for.
func (e *exporter) checkHistories(ctx context.Context, cluster bulk.Cluster, at client.Timestamp) error {
	_, points, err := cluster.Scheduler.CollectPoints(ctx)
	if err != nil || len(points) == 0 {
		return err
	}
	catalog, err := cluster.Scheduler.Catalog(ctx)
	if err != nil {
		return err
	}

	for i := range catalog.Keyspaces {
		if k := &catalog.Keyspaces[i]; uint64(at) < points[k.ID] && e.reads(k) {
			err := fmt.Errorf("keyspace %s has a shorter history than the cluster: %w", k.Name, client.ErrTooOld)
			return command.Advise(err, laterTimeAdvice)
		}
	}
	return nil
}

// reads reports whether the export's range has keys of a keyspace.
func (e *exporter) reads(k *keyspace.Keyspace) bool {
	if e.keyspace.Name != "" {
		return k.ID == e.keyspace.ID
	}
	return !k.V2() && keyspace.PrefixRange(k.Prefix).Overlaps(keyspace.Range{Start: e.from, End: e.to})
}
