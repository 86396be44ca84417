package setup

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Init returns the command init.
func Init(con *command.Console) *cobra.Command {
	var (
		o      options
		format command.Format
	)
	c := &cobra.Command{
		Use:   "init DIR --hosts HOST,HOST,HOST",
		Short: "Write the certificates and configuration of a cluster",
		Long: `Write a folder for each host into DIR, with its certificates and configuration files, and the
administrator's folder, which alone has the authority's key. The cluster is transactional, and has
TLS and permissions on. Every host runs a store and a gateway, and three also run a scheduler.

The command contacts no machine, overwrites no certificate or configuration, and prints the next
commands. Run it again with the same DIR to add or replace a host, or to add a backup.

To rehearse on one machine, give loopback addresses as hosts. See docs/run/production.md.`,
		Example: `  flotilla init prod --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --backup s3://backups/prod
  flotilla init prod --hosts 10.0.0.4
  flotilla init prod --hosts 10.0.0.5 --replace 10.0.0.3
  flotilla init rehearsal --hosts 127.0.0.1,127.0.0.2,127.0.0.3`,
		Args: checkInitArguments,
		RunE: func(_ *cobra.Command, args []string) error {
			before, err := readCluster(args[0])
			if err != nil {
				return err
			}
			ch, err := decide(before, o)
			if err != nil {
				return err
			}
			if err := ch.write(); err != nil {
				return err
			}

			result := struct {
				ClientDir string `json:"client_dir"`
				Hosts     []host `json:"hosts"`
			}{filepath.Join(ch.abs, adminFolder), ch.changed()}
			return con.PrintResult(&format, result, func() { ch.print(con) })
		},
	}

	flags := c.Flags()
	flags.Var(&o.hosts, "hosts", "comma-separated names or IPv4 addresses at which the hosts reach each other")
	flags.Var(&o.zones, "zones", "the zone of each host, in the order of --hosts")
	flags.StringVar(&o.backup, "backup", "", "back up continuously to this `URL`: s3://bucket/prefix or a mounted directory")
	flags.StringVar(&o.engine, "engine", "", "storage engine: pebble or badger (default pebble, or that of the other hosts)")
	flags.StringVar(&o.replace, "replace", "", "the lost `host` whose zone, scheduler and backup the new one takes over")
	format.Add(c)
	return c
}

func checkInitArguments(c *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return usage("give one directory, and the hosts with commas between them, as in: flotilla init prod --hosts a,b,c")
	}

	// A script's unset variable would otherwise create a cluster without zones or without a backup.
	for _, name := range []string{"hosts", "zones", "backup", "engine", "replace"} {
		if flag := c.Flag(name); flag.Changed && flag.Value.String() == "" {
			return usage("--%s is empty", name)
		}
	}
	return nil
}
