package backups

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/proto/kind"
)

func create(con *command.Console) *cobra.Command {
	var s source
	var incremental bool
	c := &cobra.Command{
		Use:   "create URL",
		Short: "Back up a running cluster",
		Long: `Copy the whole cluster, one keyspace, or the keys with a prefix into a new backup at URL. A backup
of the whole cluster has all keyspaces, with their quotas and grants.

The command fails if no key has the prefix, or if it has no public key and the URL has encrypted
backups. --allow-empty and --unencrypted accept that.

A client's certificate is enough. While permissions are on, its user needs the permission backup.
For one keyspace or a prefix, the permissions read and hold are enough.

A backup of transactional keys shows one moment. A backup of raw keys does not: each key has
a value that it held at some time during the backup.

With --compare, each range of transactional keys is read again from another store. The command fails
if the two differ, or if there is no second replica.

With --incremental, the command adds a layer with the changes since its last run, and flotilla
restore --at can then restore the times in between. It leaves a hold, which keeps old versions on
the stores until the next run, for at most --chain-hold. Without that hold it begins with a full
backup. flotilla backup release ends the hold. See docs/run/backup.md#back-up-incrementally.

If a full backup is interrupted, run it again within the time of --hold, and it continues.`,
		Example: `  flotilla backup create /mnt/backups
  flotilla backup create /mnt/backups --incremental
  flotilla backup create /mnt/shop --keyspace shop
  flotilla backup create s3://backups/flotilla --recipients-file backup.pub --rate-limit 100MiB`,
		Args: cobra.ExactArgs(1),
	}
	s.addFlags(c)
	c.Flags().BoolVar(&incremental, "incremental", false, "copy only the changes since the last run, and keep old versions until the next")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := s.parse(con, c); err != nil {
			return err
		}
		if incremental {
			return createIncremental(con, &s, args[0])
		}
		if i := slices.IndexFunc(chainFlags, c.Flags().Changed); i >= 0 {
			return command.Usage(fmt.Errorf("--%s needs --incremental", chainFlags[i]))
		}
		return createFull(con, &s, args[0])
	}
	return c
}

func createFull(con *command.Console, s *source, url string) error {
	var info backup.Info
	if err := s.copy(con, func(ctx context.Context, cluster backup.Cluster, o backup.ChainOptions) (err error) {
		info, err = backup.Create(ctx, cluster, url, o.CreateOptions)
		return err
	}); err != nil {
		return err
	}
	noteContents(con, info)
	return con.PrintResult(&s.Format, jsonOf(info), func() { printCreated(con, info) })
}

func createIncremental(con *command.Console, s *source, url string) error {
	var added backup.Added
	if err := s.copy(con, func(ctx context.Context, cluster backup.Cluster, o backup.ChainOptions) (err error) {
		added, err = backup.CreateIncremental(ctx, cluster, url, o)
		return err
	}); err != nil {
		return err
	}
	defer noteHold(con, added)
	return printAdded(con, &s.Format, added)
}

func noteContents(con *command.Console, info backup.Info) {
	if info.Keys == 0 {
		con.Notef("the backup has no keys: check --scheduler and --keyspace")
	} else if info.Kind == kind.Raw {
		con.Notef("a backup of raw keys is not one moment: each key has a value that it held while the backup ran")
	}
}

func printCreated(con *command.Console, info backup.Info) {
	con.Printf("created backup %s: %s, stored in %s\n", info.ID, contents(info), size(info.StoredBytes))
	if info.Compared {
		con.Printf("a second replica has the same transactional keys\n")
	}
}

// addedJSON is the output of create --incremental, and a line of that of follow.
type addedJSON struct {
	backup.Added
	Backup infoJSON `json:"backup"`
}

func printAdded(con *command.Console, f *command.Format, a backup.Added) error {
	if a.Layer == 0 {
		noteContents(con, a.Backup)
	}
	return con.PrintResult(f, addedJSON{a, jsonOf(a.Backup)}, func() {
		if a.Layer == 0 {
			printCreated(con, a.Backup)
			return
		}
		con.Printf("added layer %d to backup %s: %s up to %s, stored in %s\n",
			a.Layer, a.Backup.ID, command.Count(int(a.Changes), "change"), command.WallTime(a.Time), size(a.StoredBytes))
	})
}
