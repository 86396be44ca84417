package setup

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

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
administrator's folder, which alone has the CA's key. The cluster is transactional, and has
TLS and permissions on. Every host runs a store and a gateway, and three also run a scheduler.
One process, flotilla server, runs the roles of a host, unless you give --separate-roles.

The command contacts no machine, and prints the next commands. Run it again with the same DIR to
add or replace a host, or to add a backup. A new host inherits the settings of the others. Every
run updates the addresses in all folders, and keeps your other edits.

New hosts get separate roles if all others have them. --convert rewrites the folder of one host for
the single process, or with --separate-roles the other way, and prints the commands that change it.

--standby gives one host a service that follows the backups of another cluster. A cluster without
keys and keyspaces then becomes its standby. In any other, the service waits for flotilla standby
reload.

--pair lets the folders and tokens of applications work at both sites. Run it for each site, and
again when the other site's hosts or CA have changed. Servers, administrators and jobs stay with
their own site. Upgrade all servers first.

To rehearse on one machine, give loopback addresses as hosts. See docs/run/production.md.`,
		Example: `  flotilla init prod --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --backup s3://backups/prod
  flotilla init prod --hosts 10.0.0.4
  flotilla init prod --hosts 10.0.0.5 --replace 10.0.0.3
  flotilla init prod --convert 10.0.0.1
  flotilla init west --hosts 10.1.0.1,10.1.0.2,10.1.0.3 --standby s3://backups/prod --backup s3://backups/west
  flotilla init west --pair prod
  flotilla init rehearsal --hosts 127.0.0.1,127.0.0.2,127.0.0.3`,
		Args: checkInitArguments,
		RunE: func(_ *cobra.Command, args []string) error {
			if o.convert != "" {
				return convert(con, &format, args[0], o)
			}
			return initialize(con, &format, args[0], o)
		},
	}

	flags := c.Flags()
	flags.Var(&o.hosts, "hosts", "comma-separated names or IPv4 addresses at which the hosts reach each other")
	flags.Var(&o.zones, "zones", "the zone of each host, in the order of --hosts")
	flags.StringVar(&o.name, "name", "", "the `name` of a new cluster, which its status and questions show (default the name of DIR)")
	flags.StringVar(&o.backup, "backup", "", "back up continuously to this `URL`: s3://bucket/prefix or a mounted directory")
	flags.Var(&o.backupKeys, "backup-key", "encrypt the backups for this public `key`, in place of earlier ones; may be repeated")
	flags.BoolVar(&o.unencrypted, "unencrypted", false, "do not encrypt the backups, although earlier ones or those of a standby's source are encrypted")
	flags.StringVar(&o.standby, "standby", "", "follow another cluster's backups at this `URL`, as its standby")
	flags.StringArrayVar(&o.standbyKeyFiles, "standby-key", nil, "`file` with the secret key of those backups, in place of earlier ones; may be repeated")
	flags.StringVar(&o.pair, "pair", "", "share the applications' credentials with the site in this `directory`, or a copy of its admin/ca.pem and client.toml")
	flags.BoolVar(&o.unpair, "unpair", false, "stop accepting the certificates of the other site")
	flags.StringVar(&o.dnsName, "dns-name", "", "a `name` that you keep pointing to the hosts with a scheduler")
	flags.StringVar(&o.engine, "engine", "", "storage engine: pebble or badger (default pebble, or that of the other hosts)")
	flags.StringVar(&o.replace, "replace", "", "the `host` whose zone, scheduler, backup and follower the new one takes over")
	flags.BoolVar(&o.separateRoles, "separate-roles", false, "give the scheduler, the store and the gateway of each host a process and a service of their own")
	flags.StringVar(&o.convert, "convert", "", "the existing `host` that changes to one process, or to separate roles")
	format.Add(c)
	return c
}

func initialize(con *command.Console, format *command.Format, dir string, o options) error {
	before, err := readCluster(dir)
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

	ch.updated, err = ch.updateAddresses()
	paired := slices.Concat(ch.pair.hostsToRestart, ch.pair.hostsToCopy, ch.pair.applications)
	newKeys := ch.setsEncryption() || len(o.standbyKeyFiles) > 0
	switch onlyAddresses := len(ch.changed()) == 0 && !newKeys && o.dnsName == "" && !ch.pair.requested(); {
	case onlyAddresses && err != nil:
		return err
	case onlyAddresses && len(ch.updated)+len(paired) == 0:
		return usage("%s has a cluster already: give --hosts to add hosts, or --backup to add a backup", dir)
	case err != nil:
		con.Notef("%v", err) // the new folders exist by now, so the user needs the result
	}
	if len(ch.differing) > 0 {
		con.Notef("the other hosts differ in these settings, so choose them before you copy the new folders: %s",
			strings.Join(ch.differing, ", "))
	}

	result := struct {
		ClientDir string   `json:"client_dir"`
		Hosts     []host   `json:"hosts"`
		Updated   []string `json:"updated_folders,omitempty"`
		Paired    []string `json:"paired_folders,omitempty"`
	}{filepath.Join(ch.abs, adminFolder), append([]host{}, ch.changed()...), ch.updated, paired}

	return con.PrintResult(format, result, func() {
		if len(ch.changed()) > 0 {
			ch.print(con)
		} else {
			con.Printf("Updated the existing cluster.\n")
		}
		ch.printUpdates(con)
		ch.printPair(con)
	})
}

func checkInitArguments(c *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return usage("give one directory, and the hosts with commas between them, as in: flotilla init prod --hosts a,b,c")
	}

	// A script's unset variable would otherwise create a cluster without zones or without a backup.
	for _, name := range []string{"hosts", "zones", "name", "backup", "backup-key", "standby", "pair", "dns-name", "engine", "replace", "convert"} {
		if flag := c.Flag(name); flag.Changed && flag.Value.String() == "" {
			return usage("--%s is empty", name)
		}
	}

	var err error
	c.Flags().Visit(func(flag *pflag.Flag) {
		if c.Flag("convert").Changed && !slices.Contains([]string{"convert", "separate-roles", "output"}, flag.Name) {
			err = usage("--convert changes only the layout of a host: give --%s in another run", flag.Name)
		}
	})
	return err
}
