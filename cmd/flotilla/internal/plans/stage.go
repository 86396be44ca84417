package plans

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// staging returns the commands that stage a change.
func (p *commands) staging() []*cobra.Command {
	return []*cobra.Command{
		p.stage(&cobra.Command{
			Use: "join STORE", Short: "Stage the admission of a new store", Args: cobra.ExactArgs(1),
			Long: `Stage the admission of a store that waits for a plan. The plan gives it its share of
the replicas.`,
		}, oneStore),
		p.stage(&cobra.Command{
			Use: "drain STORE", Short: "Stage the removal of a store", Args: cobra.ExactArgs(1),
			Long: `Stage the removal of a store. The plan moves its replicas to other stores, and then removes it
permanently. A store that is up must keep running until then.`,
		}, oneStore),
		p.stage(&cobra.Command{
			Use: "replace OLD NEW", Short: "Stage the replacement of a store by a new one", Args: cobra.ExactArgs(2),
			Long: `Stage the replacement of a store by one that waits for a plan. The plan moves the replicas
of the old store to the new one, as far as its labels and its disk allow. The old store may be down.`,
		}, func(c *admin.PlanChange, args []string) error {
			ids, err := command.ParseIDs(args)
			if err == nil {
				c.Store, c.NewStore = ids[0], ids[1]
			}
			return err
		}),
		p.stage(&cobra.Command{
			Use: "relabel STORE KEY=VALUE...", Short: "Stage new labels for a store", Args: cobra.MinimumNArgs(2),
			Long: `Stage new labels for a store. An empty value deletes a label.

When the store restarts, the labels in its own configuration override those that were set here.`,
		}, func(c *admin.PlanChange, args []string) (err error) {
			if err = oneStore(c, args[:1]); err == nil {
				c.Labels, err = command.ParseLabels(args[1:])
			}
			return err
		}),
		p.stage(&cobra.Command{
			Use: "replicas N", Short: "Stage a new number of replicas", Args: cobra.ExactArgs(1),
			Long: `Stage a new number of replicas for every region. The commit sets replication.max-replicas.`,
		}, func(c *admin.PlanChange, args []string) (err error) {
			if c.Replicas, err = strconv.Atoi(args[0]); err != nil || c.Replicas < 1 {
				return command.Usage(fmt.Errorf("%q is not a number of replicas", args[0]))
			}
			return nil
		}),
	}
}

func oneStore(c *admin.PlanChange, args []string) error {
	ids, err := command.ParseIDs(args)
	if err == nil {
		c.Store = ids[0]
	}
	return err
}

// stage makes c stage a change, whose kind is the name of the command.
func (p *commands) stage(c *cobra.Command, parse func(*admin.PlanChange, []string) error) *cobra.Command {
	c.RunE = func(_ *cobra.Command, args []string) error {
		change := admin.PlanChange{Kind: c.Name()}
		if err := parse(&change, args); err != nil {
			return err
		}
		return p.send(func(api *admin.Client, ctx context.Context) (*admin.Plans, json.RawMessage, error) {
			return api.StagePlan(ctx, change)
		}, p.printStaged)
	}
	return c
}

func (p *commands) printStaged(plans *admin.Plans) {
	if len(plans.Staged) == 0 {
		p.con.Printf("no change is staged\n")
		return
	}
	p.printChanges("staged", plans.Staged)
	p.con.Printf("Nothing moves yet. Read the plan with flotilla plan show.\n")
}

func (p *commands) printChanges(title string, changes []admin.PlanChange) {
	p.con.Printf("%s:\n", title)
	for _, c := range changes {
		p.con.Printf("  %v\n", c)
	}
}
