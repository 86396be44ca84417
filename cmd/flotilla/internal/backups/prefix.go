package backups

import (
	"context"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// hasKeys is the command.KeyFinder of the keys that a backup copies.
func (s *source) hasKeys(ctx context.Context, prefix []byte) (found bool, err error) {
	cluster := s.Cluster
	cluster.Keyspace = s.options.Keyspace
	first := client.Scan{From: prefix, To: base.PrefixEnd(prefix), Limit: 1, KeyOnly: true}

	// Like the backup, an administrator's scan reads disabled keyspaces too.
	err = cluster.Connect(ctx, client.Options{AllKeyspaces: true, NoWatch: true}, func(pd *scheduler.Client, kv *client.Client) error {
		is, _, err := command.KindOf(ctx, pd)
		if err != nil {
			return err
		}
		k, err := kv.Keyspace(ctx)
		if err != nil {
			return err
		}

		if is == kind.Transactional {
			if found, err = command.AnyKey(kv.Internal().Peek(ctx, first)); found || err != nil || !k.V2 {
				return err
			}
		}
		found, err = command.AnyKey(kv.RangeTTL(ctx, first))
		return err
	})
	return found, err
}
