package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// memberStatus is a scheduler in the output of member list and status.
type memberStatus struct {
	Name      string `json:"name"`
	ID        uint64 `json:"id,string"` // jq rounds numbers as large as the id
	ClientURL string `json:"client_url"`
	PeerURL   string `json:"peer_url"`
	Leader    bool   `json:"leader"`
	State     string `json:"state"` // up, down, joining, or unknown if the leader's release cannot tell
	Priority  int32  `json:"priority"`
	Release   string `json:"release,omitempty"` // empty if it is down, or if it or the leader is too old to tell
}

func (a *app) member() *cobra.Command {
	f := &regionFlags{}
	c := &cobra.Command{
		Use:   "member",
		Short: "List and remove schedulers, and choose their leader",
		Long:  "List and remove schedulers, and choose their leader.\n\nTo add one, start it with flotilla scheduler --join.",
		Args:  subcommand,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.clusterFlags.add(c)
	f.outputFlag.add(c)
	// Each subcommand makes its change, and then shows the members.
	command := func(use, short string, args cobra.PositionalArgs, change func(context.Context, *admin.Client, []string) error) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, Args: args, RunE: func(_ *cobra.Command, args []string) error {
			if slices.Contains(args, "") {
				return &usageError{errors.New("an argument is empty")}
			}
			// One client serves both steps: it knows the other members if its endpoint is removed.
			return f.withScheduler(func(ctx context.Context, s *scheduler.Client) error {
				if change != nil {
					if err := f.atLeader(ctx, s, func(api *admin.Client) error { return change(ctx, api, args) }); err != nil {
						return err
					}
				}
				members, err := f.fetchMembers(ctx, s)
				if err != nil {
					return err
				}
				return a.printAnswer(f, members, func() { printMembers(a.out, members) })
			})
		}}
	}
	c.AddCommand(
		command("list", "Show the schedulers, their health and their leader", cobra.NoArgs, nil),
		command("remove NAME|ID", "Remove a scheduler permanently; it ends if it runs", cobra.ExactArgs(1), removeMember),
		command("transfer [NAME]", "Let that scheduler lead, or any other than the present leader", cobra.MaximumNArgs(1), a.transferLeader),
		command("priority NAME N", "Set a priority: the healthy scheduler with the highest leads; put -- before a negative N",
			cobra.MatchAll(cobra.ExactArgs(2), checkPriority), setPriority))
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

func (a *app) transferLeader(ctx context.Context, api *admin.Client, args []string) error {
	if _, err := api.TransferLeader(ctx, strings.Join(args, "")); err != nil {
		return err
	}
	if list, _, err := api.Members(ctx); err == nil {
		for _, m := range list.Members {
			if m.LeaderPriority > list.Leader.LeaderPriority {
				a.notef("%s has a higher priority, and takes over again while it is healthy", m.Name)
			}
		}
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

// atLeader calls do with an HTTP client of the member that leads now.
func (f *clusterFlags) atLeader(ctx context.Context, s *scheduler.Client, do func(*admin.Client) error) error {
	if _, err := s.IsBootstrapped(ctx); err != nil { // finds the new leader after a change
		return err
	}
	addr, err := s.LeaderAddr(ctx)
	if err != nil {
		return err
	}
	return f.withAPIAt(addr, do)
}

// fetchMembers returns the members sorted by name. It retries if their leader changes.
func (f *clusterFlags) fetchMembers(ctx context.Context, s *scheduler.Client) (members []memberStatus, err error) {
	for {
		err = f.atLeader(ctx, s, func(api *admin.Client) (err error) {
			members, err = readMembers(ctx, api)
			return err
		})
		if err == nil || !schedulerUnavailable(err) || pause(ctx) != nil {
			return members, err
		}
	}
}

func readMembers(ctx context.Context, api *admin.Client) (members []memberStatus, err error) {
	list, raw, err := api.Members(ctx)
	if err != nil {
		return nil, err
	}
	health, err := api.MemberHealth(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range list.Members {
		line := memberStatus{
			Name: m.Name, ID: m.MemberID, ClientURL: strings.Join(m.ClientURLs, ","), PeerURL: strings.Join(m.PeerURLs, ","),
			Leader: m.MemberID == list.Leader.MemberID, State: "down", Priority: m.LeaderPriority,
		}
		for _, h := range health {
			if h.MemberID == m.MemberID {
				line.Release = h.Release
			}
		}
		switch {
		case m.Learner:
			line.State = "joining"
		case slices.ContainsFunc(health, func(h admin.MemberHealth) bool { return h.MemberID == m.MemberID && h.Health }):
			line.State = "up"
		case !bytes.Contains(raw, []byte(`"leader_priority"`)): // such a release calls every follower unhealthy
			line.State = "unknown"
		}
		members = append(members, line)
	}
	slices.SortFunc(members, func(a, b memberStatus) int { return strings.Compare(a.Name, b.Name) })
	return members, nil
}

func printMembers(w io.Writer, members []memberStatus) {
	t := newTable(w, "scheduler", "address", "state", "priority", "id", "release")
	for _, m := range members {
		if m.Leader {
			m.State += ", leader"
		}
		t.AppendRow(table.Row{m.Name, m.ClientURL, m.State, m.Priority, m.ID, cmp.Or(m.Release, "unknown")})
	}
	t.Render()
}

// addMembers adds the schedulers to a status. A cluster with one that is down is not healthy.
func (s *clusterStatus) addMembers(members []memberStatus) {
	s.Members = members
	for _, m := range members {
		if m.State != "down" {
			continue
		}
		if s.Healthy {
			s.Healthy, s.Summary = false, "not well"+strings.TrimPrefix(s.Summary, "healthy")
		}
		s.Summary += "; scheduler " + m.Name + " is down"
	}
}
