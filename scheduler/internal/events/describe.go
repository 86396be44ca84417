package events

import (
	"context"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// maxDescribed limits the events of one transaction.
const maxDescribed = 32

// describe returns the events of a transaction, by comparing what it writes with what is stored. The
// writers of these keys make their writes conditional on what they replace, or take turns, so the
// comparison is right if the transaction commits.
func (l *Log) describe(ctx context.Context, txn storage.Txn) (all []admin.Event, err error) {
	for _, op := range txn.Then {
		describe := l.describer(op)
		if describe == nil {
			continue
		}
		Skip(ctx)
		old, err := l.KV.Get(ctx, op.Key)
		if err != nil {
			return nil, err
		}
		if old == nil {
			old = new(storage.Item)
		}
		if string(old.Value) != string(op.Value) {
			all = append(all, describe(old.Value, op.Value)...)
		}
	}
	if rest := len(all) - (maxDescribed - 1); rest > 1 {
		all = append(all[:maxDescribed-1], admin.Event{Kind: all[maxDescribed-1].Kind, Text: fmt.Sprintf("the same change has %d more parts", rest)})
	}
	return all, nil
}

// describer returns nil for an operation that is never an event.
func (l *Log) describer(op storage.Op) func(before, after []byte) []admin.Event {
	fixed := func(kind, text string) func(_, _ []byte) []admin.Event {
		return func(_, _ []byte) []admin.Event { return []admin.Event{{Kind: kind, Text: text}} }
	}
	switch {
	case strings.HasPrefix(op.Key, storage.StorePrefix):
		return l.describeStore
	case op.Key == storage.SettingsPath:
		return l.describeSettings
	case op.Key == storage.TakeoverPath && op.Delete:
		return fixed("setting", "the settings of the recovered scheduler are confirmed")
	case op.Key == storage.BootstrapPath:
		return fixed("cluster", "the first region is created")
	case op.Key == storage.LevelPath:
		level, _ := storage.DecodeNumber(&storage.Item{Value: op.Value}) // the caller has encoded it
		return fixed("cluster", fmt.Sprintf("the feature level is raised to %d", level))
	}
	return nil
}
