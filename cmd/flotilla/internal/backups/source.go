package backups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clientdir"
)

// defaultRate leaves most of even a small cluster to its applications.
const defaultRate = 8 << 20

// chainFlags are the flags that mean nothing to a backup without layers.
var chainFlags = []string{"new-chain", "full-every", "chain-hold"}

// source holds the flags of create and follow, which say what is copied and how.
type source struct {
	command.Flags
	job
	options backup.ChainOptions
	prefix  string
	outside bool
	files   []string
}

func (s *source) addFlags(c *cobra.Command) {
	s.Add(c)
	s.RemoveTimeLimit(c)
	s.rate.Size = defaultRate
	s.addWithState(c)
	flags, o := c.Flags(), &s.options
	flags.Var((*command.KeyspaceName)(&o.Keyspace), "keyspace", "copy only this keyspace, with its raw and its transactional keys")
	flags.StringVar(&s.prefix, "prefix", "", "copy only the keys with this prefix")
	flags.BoolVar(&s.outside, "outside", false, "apply --prefix to the keys outside keyspaces, although the environment names a keyspace")
	flags.BoolVar(&o.AllowEmpty, "allow-empty", false, "accept a --prefix that no key has")
	flags.StringArrayVar(&o.Recipients, "recipient", nil, "encrypt for this public key of age; may be repeated")
	flags.StringArrayVar(&s.files, "recipients-file", nil, "encrypt for the public keys in this file; may be repeated")
	flags.BoolVar(&o.Unencrypted, "unencrypted", false, "do not encrypt, although the URL has encrypted backups")
	flags.DurationVar(&o.HoldFor, "hold", backup.DefaultHold, "how long an interrupted full backup can be continued, and keeps old versions")
	flags.BoolVar(&o.Compare, "compare", false, "compare each full backup with a second replica")
	flags.BoolVar(&o.MustExist, "must-exist", false, "fail if the directory is missing, or its backups have vanished")
	flags.BoolVar(&o.NewChain, "new-chain", false, "begin a new chain with a full backup now")
	flags.DurationVar(&o.FullEvery, "full-every", backup.DefaultFullEvery, "age of a chain at which a new one begins")
	flags.DurationVar(&o.HoldChainFor, "chain-hold", backup.DefaultChainHold, "how long a chain waits for its next layer, and keeps old versions")
}

// parse checks the flags, and completes the options.
func (s *source) parse(con *command.Console, c *cobra.Command) (err error) {
	o := &s.options
	for _, f := range []struct {
		name  string
		value time.Duration
	}{{"hold", o.HoldFor}, {"full-every", o.FullEvery}, {"chain-hold", o.HoldChainFor}} {
		if f.value < time.Second {
			return command.Usage(fmt.Errorf("--%s %v is less than a second", f.name, f.value))
		}
	}
	if o.Prefix, err = command.ParseBytes(s.prefix); err != nil {
		return err
	}
	if err := s.checkKeyspace(); err != nil {
		return err
	}
	if len(o.Prefix) == 0 {
		noteIgnoredVariable(con, c)
	}

	keys, err := readKeys("--recipients-file", s.files)
	o.Recipients = append(o.Recipients, keys...)
	return err
}

// checkKeyspace rejects a prefix that may be meant for another keyspace than it would apply to. The
// kv commands take their keyspace from the environment or the client folder, and a backup does not.
func (s *source) checkKeyspace() error {
	o := &s.options
	switch {
	case s.outside && o.Keyspace != "":
		return command.Usage(errors.New("--outside and --keyspace exclude each other"))
	case s.outside && len(o.Prefix) == 0:
		return command.Usage(errors.New("--outside needs --prefix; a backup of the whole cluster has all keys outside keyspaces"))
	case s.outside || o.Keyspace != "" || len(o.Prefix) == 0:
		return nil
	}

	name, origin := os.Getenv(command.KeyspaceVariable), command.KeyspaceVariable
	if name == "" && s.ClientDir != "" {
		settings, err := clientdir.Read(s.ClientDir)
		if err != nil {
			return err
		}
		name, origin = settings.Keyspace, "the client folder"
	}
	if name == "" {
		return nil
	}
	return command.Usage(fmt.Errorf("%s names %s, which a backup does not take from there: add --keyspace %s, or --outside for the keys outside keyspaces",
		origin, keyspaces(name), command.Printable([]byte(name))))
}

// copy calls do with the cluster and the options that the flags select.
func (s *source) copy(con *command.Console, do func(context.Context, backup.Cluster, backup.ChainOptions) error) error {
	return s.WithTarget(func(ctx context.Context, t command.Target) error {
		return command.Prefix(s.prefix).CheckDuring(ctx, con, s.hasKeys, func(ctx context.Context) error {
			return s.run(con, &s.Format, func(shared backup.Options) error {
				s.options.Options = shared
				return do(ctx, clusterAt(t), s.options)
			})
		})
	})
}
