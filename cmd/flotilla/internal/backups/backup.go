package backups

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/quantity"
)

// Backup returns the command backup.
func Backup(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "backup",
		Short: "Create, list, verify and prune backups",
		Long: `Back up a running cluster, and look after its backups. flotilla restore loads one.

A URL is a directory or s3://bucket/prefix, and holds any number of backups. Credentials for S3
come from the environment, as for AWS's own tools. See docs/run/backup.md.`,
		Example: `  flotilla backup create /mnt/backups
  flotilla backup follow /mnt/backups
  flotilla backup verify /mnt/backups --id latest
  flotilla backup prune /mnt/backups --keep 7`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 0 && args[0] == "restore" {
				return errors.New("the command is flotilla restore, without backup")
			}
			return command.Subcommand(c, args)
		},
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(create(con), follow(con), list(con), verify(con), prune(con), check(con), release(con), keygen(con))
	return c
}

// infoJSON is a backup in JSON, with its prefix in the notation of the command line.
type infoJSON struct {
	backup.Info
	Prefix string `json:"prefix"`
}

func jsonOf(i backup.Info) infoJSON { return infoJSON{i, command.Printable(i.Prefix)} }

func size(bytes uint64) string { return quantity.Size(bytes).Rounded() }

func amount(keys, bytes uint64) string {
	return fmt.Sprintf("%s, %s", command.Count(int(keys), "key"), size(bytes))
}

// noteIgnoredVariable says that only flags name a keyspace. An inherited variable must not narrow a backup.
func noteIgnoredVariable(con *command.Console, c *cobra.Command) {
	if os.Getenv(command.KeyspaceVariable) != "" && !c.Flags().Changed("keyspace") {
		con.Notef("this command ignores %s; only --keyspace selects a keyspace", command.KeyspaceVariable)
	}
}

// keyspaces names one keyspace, or counts several.
func keyspaces(names ...string) string {
	if len(names) == 1 {
		return "keyspace " + command.Printable([]byte(names[0]))
	}
	return command.Count(len(names), "keyspace")
}

// withLayers names a backup, and counts its layers if it has any.
func withLayers(id string, layers int) string {
	if layers == 0 {
		return "backup " + id
	}
	return "backup " + id + " with " + command.Count(layers, "layer")
}

// contents describes what a backup has.
func contents(i backup.Info) string {
	switch {
	case i.Keyspace != "":
		return keyspaces(i.Keyspace) + ", " + amount(i.Keys, i.Bytes)
	case len(i.Keyspaces) > 0:
		return command.Count(len(i.Keyspaces), "keyspace") + ", " + amount(i.Keys, i.Bytes)
	}
	return amount(i.Keys, i.Bytes)
}
