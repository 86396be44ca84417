package cli

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// kvFlags are shared by the kv commands.
type kvFlags struct {
	clusterFlags
	outputFlag
	txn         bool
	at          moment
	printCommit bool
}

// transactional reports whether the command runs in a transaction.
func (f *kvFlags) transactional() bool { return f.txn || f.at.given() }

// withKeys is like withClient, but first sets f.txn if the cluster is transactional. A cluster that
// has no kind yet counts as raw, so that only an explicit --txn can make it transactional.
func (f *kvFlags) withKeys(do func(context.Context, *client.Client) error) error {
	return f.withClients(f.timeout, client.Options{}, func(ctx context.Context, s *scheduler.Client, c *client.Client) error {
		if !f.transactional() {
			cluster, err := s.GetClusterConfig(ctx)
			if err != nil && !errors.As(err, new(*scheduler.NotBootstrapped)) {
				return err
			}
			f.txn = err == nil && cluster != nil && kind.Of(cluster.XXX_unrecognized) == kind.Transactional
		}
		if f.printCommit && !f.txn {
			return &usageError{errors.New("--print-commit needs --txn or a transactional cluster: a raw write has no timestamp")}
		}
		return do(ctx, c)
	})
}

// errNoExpiry is for a --ttl without --txn, if the cluster turns out to be transactional.
var errNoExpiry = &advised{&notMet{"this cluster is transactional, and the keys of transactions do not expire"}, "drop --ttl"}

// checkWrite rejects the flags that do not fit a write.
func (f *kvFlags) checkWrite(c *cobra.Command) error {
	if f.at.given() {
		return &usageError{errors.New("--at is only for get, scan and count: a write always commits at the present time")}
	}
	return f.checkTTL(c)
}

func (f *kvFlags) checkTTL(c *cobra.Command) error {
	if f.transactional() && c.Flags().Changed("ttl") {
		return &usageError{errors.New("--ttl is only for raw keys: the keys of transactions do not expire")}
	}
	return nil
}

// notationHelp describes how keys and values are written.
const notationHelp = `Keys and values are taken as they are typed, or with a prefix:
  text:hex:61   the text "hex:61"
  hex:6b6579    bytes in hex
  b64:a2V5      bytes in base64
  esc:a\x00b    a Go string without its quotes
Output uses the same notation.`

func (a *app) kv() *cobra.Command {
	f := &kvFlags{}
	c := &cobra.Command{
		Use:   "kv",
		Short: "Read and write keys, raw or in a transaction",
		Long: "Read and write keys, raw or in a transaction.\n\n" +
			"A cluster holds either raw keys or transactions, and its first write decides permanently.\n" +
			"That write is raw unless it has --txn. On a transactional cluster each command is one\n" +
			"transaction, and only the removal of a range needs --txn.\n\n" + notationHelp,
		Example: `  flotilla kv put greeting hello
  flotilla kv put photo/ada --value-file ada.jpg
  flotilla kv scan --prefix photo/ --keys-only

  flotilla kv put --txn greeting hello
  flotilla kv scan --at 5m
  at=$(flotilla kv put --print-commit greeting bye)
  flotilla kv get --at $at greeting`,
		Args: subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.clusterFlags.add(c)
	f.outputFlag.add(c)
	c.PersistentFlags().BoolVar(&f.txn, "txn", false, "run the command as one transaction")
	c.PersistentFlags().Var(&f.at, "at", "for get, scan and count, and implies --txn: "+momentHelp)
	c.AddCommand(a.kvPut(f), a.kvGet(f), a.kvRemove(f), a.kvScan(f), a.kvCount(f), a.kvSwap(f))
	return c
}

// pairJSON is a key and its value in JSON, in the notation of the command line.
type pairJSON struct {
	Key   string  `json:"key"`
	Value *string `json:"value,omitempty"`
	TTL   float64 `json:"ttl_seconds,omitempty"`
}

func (a *app) printJSON(v any) error {
	e := json.NewEncoder(a.out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

func ttlFlag(c *cobra.Command) *ttl {
	t := new(ttl)
	c.Flags().Var(t, "ttl", "time to live, in whole seconds; 0 means no expiry")
	return t
}

// ttl is a duration that is not negative.
type ttl time.Duration

func (t *ttl) String() string { return time.Duration(*t).String() }

func (t *ttl) Type() string { return "duration" }

func (t *ttl) Set(text string) error {
	d, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return err
	case d < 0:
		return errors.New("a time to live must not be negative")
	}
	*t = ttl(d)
	return nil
}
