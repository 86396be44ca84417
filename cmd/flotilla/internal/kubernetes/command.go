package kubernetes

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// StopCheck checks once whether the member with a name, or the store with an address, can stop.
type StopCheck func(f command.Flags, process string) (canstop.Verdict, error)

// Command returns the hidden command kubernetes.
func Command(con *command.Console, member, store StopCheck) *cobra.Command {
	c := &cobra.Command{
		Use:    "kubernetes",
		Short:  "Run the Jobs of the Helm chart",
		Hidden: true,
		Args:   command.Subcommand,
		RunE:   func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(rolloutCommand(con, member, store), checkStoresCommand(con))
	return c
}

func rolloutCommand(con *command.Console, member, store StopCheck) *cobra.Command {
	var f command.Flags
	r := &rollout{con: con}
	c := &cobra.Command{
		Use:    "rollout OWN-POD",
		Short:  "Replace the outdated pods, each when it can stop",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
	}
	f.Cluster.Add(c)
	f.SetDefaultTimeout(c, time.Minute)
	c.Flags().DurationVar(&r.patience, "patience", 15*time.Minute, "time without progress after which the command fails")

	r.canStop = func(role, pod string) (canstop.Verdict, error) {
		if role == schedulerRole {
			return member(f, pod)
		}
		return store(f, storeAddress(pod, r.api.namespace))
	}
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		r.self = args[0]
		if r.api, err = connect(); err != nil {
			return err
		}
		if err := f.CheckConnection(); err != nil {
			return err
		}
		return command.Interruptible(r.run)
	}
	return c
}

func checkStoresCommand(con *command.Console) *cobra.Command {
	var f command.Cluster
	c := &cobra.Command{
		Use:    "check-stores --replicas N",
		Short:  "Check that every store keeps its pod, and delete earlier Jobs",
		Hidden: true,
		Args:   cobra.NoArgs,
	}
	f.Add(c)
	replicas := c.Flags().Int("replicas", 0, "the new number of pods")

	listStores := func() (stores []*admin.Store, err error) {
		err = f.WithAPI(func(ctx context.Context, api *admin.Client) error {
			list, _, err := api.Stores(ctx)
			if err == nil {
				stores = list.Stores
			}
			return err
		})
		return stores, err
	}
	c.RunE = func(*cobra.Command, []string) error {
		if *replicas < 1 {
			return command.Usage(errors.New("--replicas needs a positive number"))
		}
		api, err := connect()
		if err != nil {
			return err
		}

		return command.Interruptible(func(ctx context.Context) error {
			claims, err := api.claims(ctx)
			if err != nil {
				return err
			}
			if err := checkStores(*replicas, api.namespace, claims, listStores); err != nil {
				return err
			}
			con.Printf("every store keeps its pod\n")
			return deleteEarlierJobs(ctx, api)
		})
	}
	return c
}
