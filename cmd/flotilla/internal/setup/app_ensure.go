package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// wantedApp is an entry of the value applications of the Helm chart.
type wantedApp struct {
	Name     string `json:"name"`
	Keyspace string `json:"keyspace"` // an existing one
	ReadOnly bool   `json:"readOnly"`
	EtcdPort uint16 `json:"etcdPort"`
}

func appEnsureCommand(con *command.Console) *cobra.Command {
	a := appCommand{con: con}
	c := &cobra.Command{
		Use:   "ensure JSON...",
		Short: "Create the applications that are missing",
		Long: `Create the keyspaces, ports and permissions that the given applications lack. The Helm chart and
the Compose file run this command. Unlike flotilla app add, it waits for the cluster, can be
repeated, and neither issues nor revokes certificates. It changes nothing in a cluster that is
demoted or a standby.`,
		Example: `  flotilla app ensure '{"name": "shop"}' '{"name": "kube", "etcdPort": 8380}'`,
		Hidden:  true,
		Args:    cobra.MinimumNArgs(1),
	}
	a.addChangeFlags(c)
	patience := c.Flags().Duration("patience", 15*time.Minute, "how long to wait for a cluster that is starting")
	hasFollower := c.Flags().Bool("standby", false, "also change nothing in a new cluster, so that it can become a standby")

	c.RunE = func(_ *cobra.Command, args []string) error {
		apps, err := a.parseWanted(args)
		if err != nil {
			return err
		}

		deadline := time.Now().Add(*patience)
		return command.Interruptible(func(ctx context.Context) error {
			if err := a.retries(deadline).Do(ctx, a.checkStarted); err != nil {
				return err
			}

			var why string
			if err := a.retries(deadline).Do(ctx, func() error {
				return a.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
					why, err = whyNoChanges(ctx, api, *hasFollower)
					return err
				})
			}); err != nil {
				return err
			}
			if why != "" {
				con.Printf("no application is created, because %s\n", why)
				return nil
			}

			// A mistake in one application must not keep the others from being created.
			var failures []error
			for _, app := range apps {
				err := a.retries(deadline).Do(ctx, func() error { return a.WithAPI(app.ensure) })
				if ctx.Err() != nil {
					return ctx.Err()
				}
				if err != nil {
					failures = append(failures, fmt.Errorf("application %s: %w", app.result.User, err))
				}
			}
			return errors.Join(failures...)
		})
	}
	return c
}

// parseWanted returns the applications with a keyspace of their own first, since others may share it.
func (a *appCommand) parseWanted(args []string) ([]*appAdd, error) {
	var owners, sharers []*appAdd
	for _, arg := range args {
		var w wantedApp
		decoder := json.NewDecoder(strings.NewReader(arg))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&w); err != nil {
			return nil, usage("%.80q does not describe an application: %v", arg, err)
		}

		app := &appAdd{
			appCommand: *a, existing: command.KeyspaceName(w.Keyspace),
			readOnly: w.ReadOnly, etcd: w.EtcdPort != 0, port: w.EtcdPort,
		}
		if err := app.parse(w.Name); err != nil {
			return nil, err
		}
		if w.Keyspace == "" {
			owners = append(owners, app)
		} else {
			sharers = append(sharers, app)
		}
	}
	return append(owners, sharers...), nil
}

func (a *appCommand) checkStarted() error {
	return a.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		started, err := s.IsBootstrapped(ctx)
		if err == nil && !started {
			return command.Temporary(errors.New("the new cluster waits for its stores"))
		}
		return err
	})
}

// retries repeats a step while the cluster cannot be reached or is too slow, as during a rollout.
func (a *appCommand) retries(deadline time.Time) backoff.Retry {
	var said string
	return backoff.Retry{Pause: time.Second, If: func(err error) bool {
		code := command.ExitCode(err)
		slow := code == command.ExitTimeout || code == command.ExitUnknown
		unreachable := code != command.ExitDenied && command.SchedulerUnavailable(err)
		if !slow && !unreachable || time.Now().After(deadline) {
			return false
		}

		if err.Error() != said {
			said = err.Error()
			a.con.Notef("waiting for the cluster: %v", err)
		}
		return true
	}}
}

// ensure does the steps of register that concern the cluster. The grant comes last, so an
// application that is listed is complete. The receiver is a copy, because the steps change it.
func (a appAdd) ensure(ctx context.Context, api *admin.Client) error {
	grant := a.result.Grant
	listed, err := appsNamed(ctx, api, grant.User)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(listed, a.isSatisfiedBy) {
		a.con.Printf("user %s may already %s keyspace %s\n", grant.User, may(grant.Right), grant.Keyspace)
		return nil
	}

	if err := a.checkName(ctx, accessadmin.New(api)); err != nil {
		return err
	}

	initialize := a.etcd
	if err := a.ensureKeyspace(ctx, api); err != nil {
		return err
	}
	if initialize {
		if err := keyspaces.InitializeEtcd(ctx, &a.Cluster, grant.Keyspace); err != nil {
			return err
		}
	}
	if err := a.openPort(ctx, api); err != nil {
		return err
	}
	if err := a.grant(ctx, accessadmin.New(api), 0); err != nil {
		return err
	}

	a.con.Printf("user %s may now %s keyspace %s\n", grant.User, may(grant.Right), grant.Keyspace)
	return nil
}

// checkName keeps a list that is out of date from bringing a removed application back, and a new name
// from getting the keys of another application.
func (a *appAdd) checkName(ctx context.Context, api *accessadmin.Client) error {
	access, _, err := api.Show(ctx)
	if err != nil {
		return err
	}

	user, keyspace := a.result.User, a.result.Keyspace
	if isRevoked(access, user) {
		return notMet("user %s is revoked: take the application out of the list, or choose another name", user)
	}

	var writer string
	for _, g := range access.Grants {
		switch {
		case g.Keyspace != keyspace:
		case g.User == user:
			return nil
		case g.Right == accessadmin.Write:
			writer = g.User
		}
	}
	if a.existing == "" && writer != "" {
		return notMet("keyspace %s belongs to user %s: choose another name, or name the keyspace to share it", keyspace, writer)
	}
	return nil
}

func (a *appAdd) isSatisfiedBy(app admin.App) bool {
	return app.Keyspace == a.result.Keyspace && app.Permission == a.result.Right &&
		app.State != admin.AppDropped && app.Port == cmp.Or(int(a.port), app.Port)
}

// ensureKeyspace creates the keyspace, or checks that the existing one suits the application.
func (a *appAdd) ensureKeyspace(ctx context.Context, api *admin.Client) error {
	list, _, err := keyspaceadmin.New(api).List(ctx)
	if err != nil {
		return err
	}

	switch k := findKeyspace(list, a.result.Keyspace); {
	case a.existing != "":
		return a.checkKeyspace(list)
	case k == nil:
		if err := a.preparePort(ctx, api); err != nil {
			return err
		}
	case k.State != keyspaceadmin.Creating: // otherwise a repeated creation waits for the first
		a.existing = command.KeyspaceName(k.Name)
		return a.checkKeyspace(list)
	}
	return a.createKeyspace(ctx, keyspaceadmin.New(api))
}
