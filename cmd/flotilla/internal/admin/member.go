package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Member returns the command member.
func Member(con *command.Console) *cobra.Command {
	f, yes := &clusterFlags{}, false
	c := &cobra.Command{
		Use:   "member",
		Short: "Manage the members of the scheduler cluster",
		Long: `List and remove the members of the scheduler cluster, and choose their leader.

To add a member, start it with flotilla scheduler --join. See docs/reference/hand-written.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	// Each subcommand makes its change, and then shows the members.
	sub := func(c *cobra.Command, change func(context.Context, *admin.Client, []string) error) *cobra.Command {
		c.RunE = func(_ *cobra.Command, args []string) error {
			if slices.Contains(args, "") {
				return command.Usage(errors.New("an argument is empty"))
			}
			// One client serves both steps: it knows the other members if its endpoint is removed.
			return f.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
				if change != nil {
					if err := f.AtLeader(ctx, s, func(api *admin.Client) error { return change(ctx, api, args) }); err != nil {
						return err
					}
				}
				members, err := f.FetchMembers(ctx, s)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, members, func() { command.PrintMembers(con.Out, members) })
			})
		}
		return c
	}
	c.AddCommand(
		sub(&cobra.Command{
			Use:   "list",
			Short: "List the members, their health and their leader",
			Args:  cobra.NoArgs,
		}, nil),
		memberCanStop(con, f),
		sub(command.AddYes(&cobra.Command{
			Use:   "remove NAME|ID",
			Short: "Remove a member permanently",
			Long:  `Remove a member permanently. If its process is running, it exits.`,
			Args:  cobra.ExactArgs(1),
			PreRunE: func(_ *cobra.Command, args []string) error {
				warning := fmt.Sprintf("scheduler %s will exit, and can return only with an empty data directory", command.AsTyped(args[0]))
				return f.WarnAndConfirm(con, yes, warning, "Remove the member?")
			},
		}, &yes), removeMember),
		sub(&cobra.Command{
			Use:   "transfer [NAME]",
			Short: "Transfer the leadership to another member",
			Long: `Transfer the leadership to the named member. Without a name, transfer it to any member other
than the current leader.`,
			Args: cobra.MaximumNArgs(1),
		},
			func(ctx context.Context, api *admin.Client, args []string) error {
				return transferLeader(ctx, con, api, args)
			}),
		sub(&cobra.Command{
			Use:   "priority NAME N",
			Short: "Set the leader priority of a member",
			Long: `Set the leader priority of a member. The healthy member with the highest priority becomes the
leader. Among members of equal priority, replication.leader-zones decides.

Put -- before a negative priority, so that it is not taken for a flag.`,
			Args: cobra.MatchAll(cobra.ExactArgs(2), checkPriority),
		}, setPriority))
	return c
}

func removeMember(ctx context.Context, api *admin.Client, args []string) error {
	_, err := api.RemoveMember(ctx, args[0])
	var refused *admin.Error
	if id, _ := strconv.ParseUint(args[0], 10, 64); id != 0 && errors.As(err, &refused) && refused.StatusCode == http.StatusNotFound {
		_, err = api.RemoveMemberByID(ctx, id)
	}
	return err
}

func transferLeader(ctx context.Context, con *command.Console, api *admin.Client, args []string) error {
	if _, err := api.TransferLeader(ctx, strings.Join(args, "")); err != nil {
		return err
	}
	if list, _, err := api.Members(ctx); err == nil {
		for _, m := range list.Members {
			if m.LeaderPriority > list.Leader.LeaderPriority {
				con.Notef("%s has a higher priority, and takes over again while it is healthy", m.Name)
			}
		}
		notePreferredZone(ctx, con, api)
	}
	return nil
}

func checkPriority(_ *cobra.Command, args []string) error {
	if _, err := strconv.ParseInt(args[1], 10, 32); err != nil {
		return fmt.Errorf("priority %q is not a whole number of 32 bits", args[1])
	}
	return nil
}

func setPriority(ctx context.Context, api *admin.Client, args []string) error {
	priority, _ := strconv.ParseInt(args[1], 10, 32) // checkPriority has passed
	_, err := api.SetPriority(ctx, args[0], int32(priority))
	return err
}

// addMembers adds the schedulers to a status. A cluster with one that is down is not healthy.
func (s *clusterStatus) addMembers(members []command.Member) {
	s.Members = members
	for _, m := range members {
		if m.State != "down" {
			continue
		}
		if s.Healthy {
			s.Healthy, s.Summary = false, phrase.NotWell+strings.TrimPrefix(s.Summary, phrase.Healthy)
		}
		s.Summary += "; scheduler " + m.Name + " is down"
	}
}
