package keyspaces

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

const (
	// changeTimeout is the default time-out of a change, for which the scheduler waits for the stores.
	changeTimeout = time.Minute

	completionTimeout = 2 * time.Second
)

// commands is what the subcommands share.
type commands struct {
	con *command.Console
	command.Flags
	yes bool
}

// Command returns the command keyspace.
func Command(con *command.Console) *cobra.Command {
	p := &commands{con: con}
	c := &cobra.Command{
		Use:   "keyspace",
		Short: "Create, limit and drop the keyspaces of applications",
		Long: `A keyspace is the part of a cluster that one application uses. It has its own keys, quota and
permissions, and can be dropped as a whole. See docs/run/applications.md.`,
		Example: `  flotilla keyspace create orders
  flotilla keyspace quota orders --bytes 50GiB
  flotilla keyspace list`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	p.Add(c)
	c.AddCommand(p.create(), p.list(), p.acceptLoss())
	for _, sub := range []*cobra.Command{
		p.show(), p.quota(), p.history(), p.deletions(), p.disable(), p.enable(), p.drop(), p.restartHistory(),
	} {
		sub.Args, sub.ValidArgsFunction = oneName, p.completeName
		c.AddCommand(sub)
	}
	return c
}

// oneName rejects the names that would select another route.
func oneName(c *cobra.Command, args []string) error {
	if len(args) == 1 && strings.Trim(args[0], "./") == "" {
		return command.Usage(fmt.Errorf("%q is not the name of a keyspace", args[0]))
	}
	return cobra.ExactArgs(1)(c, args)
}

// completeName offers the names of the cluster's keyspaces to a shell.
func (p *commands) completeName(c *cobra.Command, args []string, typed string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) > 0 || command.UseClientDir(c) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	if !c.Flags().Changed("timeout") {
		p.Timeout = completionTimeout
	}
	if list, _, err := call(p, (*keyspaceadmin.Client).List); err == nil {
		for i := range list.Keyspaces {
			if name := list.Keyspaces[i].Name; strings.HasPrefix(name, typed) {
				names = append(names, name)
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// withYes adds the flag --yes to a command.
func (p *commands) withYes(c *cobra.Command) *cobra.Command { return command.AddYes(c, &p.yes) }

// confirmChange shows a keyspace to harm, which returns a warning or "". An interactive user must
// agree to a warning, and a script continues.
func (p *commands) confirmChange(name, question string, harm func(*keyspaceadmin.Keyspace) string) error {
	if p.yes {
		return nil
	}
	k, _, err := call(p, named(name, (*keyspaceadmin.Client).Show))
	if command.ExitCode(err) == command.ExitNotFound {
		return nil // the change reports that, or first that the caller is no administrator
	} else if err != nil {
		return err
	}

	warning := harm(k)
	return p.WarnAndConfirm(p.con, warning == "", warning, question)
}

// request is a call of the scheduler.
type request[T any] func(*keyspaceadmin.Client, context.Context) (*T, json.RawMessage, error)

// call makes a request with its own time-out, so that the time for a user's answer does not count.
func call[T any](p *commands, do request[T]) (result *T, raw json.RawMessage, err error) {
	err = p.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
		result, raw, err = do(keyspaceadmin.New(api), ctx)
		return explain(err)
	})
	return result, raw, err
}

// send makes a request about one keyspace, and prints the response.
func (p *commands) send(do request[keyspaceadmin.Keyspace], text func(*keyspaceadmin.Keyspace)) error {
	k, raw, err := call(p, do)
	if err != nil {
		return err
	}
	defer p.noteUnconfirmed(k.Unconfirmed)
	return p.con.PrintResult(&p.Format, raw, func() { text(k) })
}

// sendForList is like send, for a response that has all keyspaces.
func (p *commands) sendForList(do request[keyspaceadmin.List], text func([]keyspaceadmin.Keyspace)) error {
	list, raw, err := call(p, do)
	if err != nil {
		return err
	}
	defer p.noteUnconfirmed(list.Unconfirmed)
	return p.con.PrintResult(&p.Format, raw, func() { text(list.Keyspaces) })
}

// named binds a method of the client to a keyspace.
func named(name string, method func(*keyspaceadmin.Client, context.Context, string) (*keyspaceadmin.Keyspace, json.RawMessage, error)) request[keyspaceadmin.Keyspace] {
	return func(api *keyspaceadmin.Client, ctx context.Context) (*keyspaceadmin.Keyspace, json.RawMessage, error) {
		return method(api, ctx, name)
	}
}

func (p *commands) noteUnconfirmed(stores []uint64) {
	if len(stores) > 0 {
		p.con.Notef("these stores have not confirmed the newest change, and may serve as before until they reach the scheduler: %s",
			strings.ReplaceAll(strings.Trim(fmt.Sprint(stores), "[]"), " ", ", "))
	}
}

// explain adds advice to a rejection, or traces it to the command line.
func explain(err error) error {
	var refused *admin.Error
	switch {
	case !errors.As(err, &refused):
	case refused.StatusCode == http.StatusBadRequest:
		return command.Usage(errors.New(refused.Message))
	case refused.StatusCode == http.StatusNotFound:
		return command.Advise(err, "flotilla keyspace list")
	}
	return err
}
