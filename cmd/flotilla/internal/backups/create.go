package backups

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/proto/kind"
)

// defaultRate leaves most of even a small cluster to its applications.
const defaultRate = 8 << 20

func create(con *command.Console) *cobra.Command {
	var (
		f      command.Flags
		j      job
		o      backup.CreateOptions
		prefix string
		files  []string
	)
	c := &cobra.Command{
		Use:   "create URL",
		Short: "Back up a running cluster",
		Long: `Copy the whole cluster, one keyspace, or the keys with a prefix into a new backup at URL. A backup
of the whole cluster has all keyspaces, with their quotas and grants.

A client's certificate is enough. While rights are on, its user needs the rights read and hold, and
only an administrator can back up the whole cluster.

A backup of transactional keys shows one moment. A backup of raw keys does not: each key has
a value that it held at some time during the backup.

If the command is interrupted, run it again within the time of --hold, and it continues.`,
		Example: `  flotilla backup create /mnt/backups
  flotilla backup create /mnt/shop --keyspace shop
  flotilla backup create s3://backups/flotilla --recipients-file backup.pub --rate-limit 100MiB`,
		Args: cobra.ExactArgs(1),
	}
	f.Add(c)
	f.RemoveTimeLimit(c)
	j.rate.Size = defaultRate
	j.addWithState(c)
	c.Flags().Var((*command.KeyspaceName)(&o.Keyspace), "keyspace", "copy only this keyspace, with its raw and its transactional keys")
	c.Flags().StringVar(&prefix, "prefix", "", "copy only the keys with this prefix")
	c.Flags().StringArrayVar(&o.Recipients, "recipient", nil, "encrypt for this public key of age; may be repeated")
	c.Flags().StringArrayVar(&files, "recipients-file", nil, "encrypt for the public keys in this file; may be repeated")
	c.Flags().DurationVar(&o.HoldFor, "hold", backup.DefaultHold, "how long an interrupted backup can be continued, and keeps old versions")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		noteIgnoredVariable(con, c)
		if o.HoldFor < time.Second {
			return command.Usage(fmt.Errorf("--hold %v is less than a second", o.HoldFor))
		}
		if o.Prefix, err = command.ParseBytes(prefix); err != nil {
			return err
		}
		keys, err := readKeys("--recipients-file", files)
		if err != nil {
			return err
		}
		o.Recipients = append(o.Recipients, keys...)
		var info backup.Info
		if err := f.WithTarget(func(ctx context.Context, t command.Target) error {
			return j.run(con, &f.Format, func(shared backup.Options) (err error) {
				o.Options = shared
				info, err = backup.Create(ctx, clusterAt(t), args[0], o)
				return err
			})
		}); err != nil {
			return err
		}
		if info.Keys == 0 {
			con.Notef("the backup has no keys: check --scheduler, --keyspace and --prefix")
		} else if info.Kind == kind.Raw {
			con.Notef("a backup of raw keys is not one moment: each key has a value that it held while the backup ran")
		}
		return con.PrintResult(&f.Format, jsonOf(info), func() {
			con.Printf("created backup %s: %s, stored in %s\n", info.ID, contents(info), size(info.StoredBytes))
		})
	}
	return c
}
