package keyspaces

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) create() *cobra.Command {
	var req keyspaceadmin.CreateRequest
	var etcd bool
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a keyspace",
		Long: `Create a keyspace for clients of API V2. The first one also creates DEFAULT, and permanently
reserves the keys that begin with r\x00 and x\x00.

The keyspace holds transactional keys, unless --kind chooses raw keys or both kinds. Stores reject
any other kind, and the kind cannot be changed later. With both kinds, which are separate, a command
works on the raw keys unless it has --txn. DEFAULT has both kinds unless you give --kind, because
all of TiKV's clients use it if they name no keyspace.

With --etcd, create an etcd keyspace, which gateways serve. If that is interrupted, run
the command again. See docs/build/etcd.md.

With --prefix, create a keyspace for V1 clients instead. It consists of the keys that begin with
the prefix, including those that exist already.

After the first keyspace, the cluster cannot go back to a release without keyspaces. The command
warns before each step that is permanent, and asks if it runs in a terminal.`,
		Example: `  flotilla keyspace create orders --bytes 50GiB --requests 2000
  flotilla keyspace create cache --kind raw
  flotilla keyspace create kube --etcd
  flotilla keyspace create DEFAULT
  flotilla keyspace create vol1 --prefix 'vol1\xfd'`,
		Args: oneName, ValidArgsFunction: cobra.NoFileCompletions,
	}
	c.Flags().StringVar(&req.Kind, "kind", "", "the keys that the keyspace accepts: transactional (the default), raw or both")
	c.Flags().Var((*prefixFlag)(&req.Prefix), "prefix", `the prefix of a V1 client's keys, with escapes such as \xfd, or as hex:, b64: or text:`)
	c.Flags().BoolVar(&req.Raw, "raw", false, "with --prefix: make a cluster without data raw, instead of transactional")
	c.Flags().BoolVar(&etcd, "etcd", false, "create an etcd keyspace")
	addQuotaFlags(c, &req.Quota)
	c.RunE = func(_ *cobra.Command, args []string) error {
		req.Name = args[0]
		if err := keyspace.CheckName(req.Name); err != nil {
			return command.Usage(err)
		}
		if req.Raw && len(req.Prefix) == 0 {
			return command.Usage(errors.New("--raw needs --prefix: for a raw keyspace of API V2, use --kind raw"))
		}
		if c.Flags().Changed("kind") {
			if err := parseKind(&req); err != nil {
				return err
			}
		}
		if etcd {
			if len(req.Prefix) > 0 || req.Kind == string(kind.Raw) || req.Kind == keyspaceadmin.BothKinds {
				return command.Usage(errors.New("--etcd cannot be combined with --prefix, --kind raw or --kind both"))
			}
			if starvesEtcd(req.Quota) {
				return errEtcdStarved
			}
			req = EtcdRequest(req.Name, req.Quota)
		}

		p.WaitLong(c, changeTimeout)
		if !p.yes {
			if err := p.confirmCreation(req); err != nil {
				return err
			}
		}
		if etcd {
			return p.createEtcd(req)
		}
		return p.send(func(api *keyspaceadmin.Client, ctx context.Context) (*keyspaceadmin.Keyspace, json.RawMessage, error) {
			k, raw, err := api.Create(ctx, req)
			return k, raw, command.StoppedWaiting(ctx, err, "the keyspace is not ready yet", "flotilla keyspace list")
		}, p.printCreated)
	}
	return p.withYes(c)
}

func (p *commands) printCreated(k *keyspaceadmin.Keyspace) {
	p.con.Printf("keyspace %s is created (id %d, %s)\n", k.Name, k.ID, keysOf(k))
}

// parseKind checks the argument of --kind, and gives it the spelling of the API.
func parseKind(req *keyspaceadmin.CreateRequest) error {
	switch is, err := command.ParseKind(req.Kind); {
	case len(req.Prefix) > 0:
		return command.Usage(errors.New("--kind is not for a prefix keyspace, which has the kind of its cluster"))
	case req.Kind == keyspaceadmin.BothKinds:
	case err != nil || is == "":
		return command.Usage(fmt.Errorf("--kind %q is not transactional, raw or both", req.Kind))
	default:
		req.Kind = string(is)
	}
	return nil
}

func (p *commands) confirmCreation(req keyspaceadmin.CreateRequest) error {
	list, _, err := call(p, (*keyspaceadmin.Client).List)
	if err != nil {
		return err
	}
	warnings := permanentEffects(list, req)
	for _, warning := range warnings {
		p.con.Notef("%s", warning)
	}
	if len(warnings) > 0 && !p.Confirm(p.con, "Create the keyspace?") {
		return command.NotMet("nothing was changed")
	}
	return nil
}

// permanentEffects describes what a creation does that dropping the keyspace does not undo.
func permanentEffects(list *keyspaceadmin.List, req keyspaceadmin.CreateRequest) (effects []string) {
	switch v2, is := len(req.Prefix) == 0, kind.Kind(list.Kind); {
	case v2 && is == kind.Raw, req.Raw && is == kind.Transactional:
		return nil // the scheduler refuses it
	case is != kind.Undecided:
	case req.Raw:
		effects = append(effects, "this makes the cluster raw permanently: transactions and API V2 will fail")
	case v2:
		effects = append(effects, "this makes the cluster transactional permanently: raw requests of API V1 will fail")
	default:
		effects = append(effects, "this makes the cluster transactional permanently: raw requests of API V1 will fail; --raw makes it raw instead")
	}
	if len(req.Prefix) == 0 && !list.Reserved {
		effects = append(effects, `this reserves the keys that begin with r\x00 and x\x00 permanently: V1 writes to them will fail, which matters to applications with binary keys`)
	}
	return effects
}
