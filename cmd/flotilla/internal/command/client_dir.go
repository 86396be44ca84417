package command

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/internal/clientdir"
)

// clientDirFlag is the value of --client-dir.
type clientDirFlag struct{ cluster *Cluster }

// Set rejects an empty path. A script's unset variable would otherwise select another cluster.
func (v clientDirFlag) Set(dir string) error {
	if dir == "" {
		return errors.New("give the path of a client folder, or omit the flag")
	}
	v.cluster.ClientDir = dir
	return nil
}

func (v clientDirFlag) String() string { return v.cluster.ClientDir }
func (clientDirFlag) Type() string     { return "string" }

func (f *Cluster) addClientDir(flags *pflag.FlagSet) {
	f.ClientDir = os.Getenv(clientdir.Variable)
	flags.Var(clientDirFlag{f}, "client-dir", "`folder` with the cluster's addresses and your certificate ("+clientdir.Variable+")")
}

// UseClientDir takes the connection's settings from the client folder, if the command has one.
// A flag overrides every variable. Among flags, and among variables, a single setting overrides
// the folder.
func UseClientDir(c *cobra.Command) error {
	dirFlag := c.Flag("client-dir")
	if dirFlag == nil || dirFlag.Value.String() == "" {
		return nil
	}

	f := dirFlag.Value.(clientDirFlag).cluster
	settings, err := clientdir.Read(f.ClientDir)
	if err != nil {
		return err
	}

	take := func(target *string, value, flag, variable string) {
		overridden := c.Flags().Changed(flag) || !dirFlag.Changed && os.Getenv(variable) != ""
		if value != "" && !overridden {
			*target = value
		}
	}
	files := clientdir.TLS(f.ClientDir)
	take(&f.Scheduler, strings.Join(settings.Schedulers, ","), "scheduler", SchedulerVariable)
	// The variable may repeat the folder's addresses, as it does for the child of flotilla lock.
	f.folderSite = !c.Flags().Changed("scheduler") && f.Scheduler == strings.Join(settings.Schedulers, ",")
	take(&f.tls.CAPath, files.CAPath, "ca-path", config.EnvName("security.ca-path"))
	take(&f.tls.CertPath, files.CertPath, "cert-path", config.EnvName("security.cert-path"))
	take(&f.tls.KeyPath, files.KeyPath, "key-path", config.EnvName("security.key-path"))

	// Some commands, such as backup create, have a flag of this name with another meaning.
	if flag := c.Flag("keyspace"); flag != nil && flag.Value == (*KeyspaceName)(&f.Keyspace) {
		take(&f.Keyspace, settings.Keyspace, "keyspace", KeyspaceVariable)
	}
	return nil
}
