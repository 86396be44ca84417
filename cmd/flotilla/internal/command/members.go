package command

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Member is a scheduler in the output of member list and status.
type Member struct {
	Name      string `json:"name"`
	ID        uint64 `json:"id,string"` // jq rounds numbers as large as the id
	ClientURL string `json:"client_url"`
	PeerURL   string `json:"peer_url"`
	Leader    bool   `json:"leader"`
	State     string `json:"state"` // up, down or joining
	Priority  int32  `json:"priority"`
	Release   string `json:"release,omitempty"` // empty if it is down
	Zone      string `json:"zone,omitempty"`    // likewise, or if it has none
}

// FetchMembers returns the members sorted by name. It retries if their leader changes.
func (f *Cluster) FetchMembers(ctx context.Context, s *scheduler.Client) (members []Member, err error) {
	retry := backoff.Retry{If: SchedulerUnavailable, Pause: 2 * time.Millisecond}
	err = retry.Do(ctx, func() error {
		return f.AtLeader(ctx, s, func(api *admin.Client) (err error) {
			members, err = ReadMembers(ctx, api)
			return err
		})
	})
	return members, err
}

// ReadMembers returns the members as one of them sees them.
func ReadMembers(ctx context.Context, api *admin.Client) (members []Member, err error) {
	list, _, err := api.Members(ctx)
	if err != nil {
		return nil, err
	}
	health, err := api.MemberHealth(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range list.Members {
		line := Member{
			Name: m.Name, ID: m.MemberID, ClientURL: strings.Join(m.ClientURLs, ","), PeerURL: strings.Join(m.PeerURLs, ","),
			Leader: m.MemberID == list.Leader.MemberID, State: "down", Priority: m.LeaderPriority,
		}
		for _, h := range health {
			if h.MemberID == m.MemberID {
				line.Release, line.Zone = h.Release, h.Zone
			}
		}
		switch {
		case m.Learner:
			line.State = "joining"
		case slices.ContainsFunc(health, func(h admin.MemberHealth) bool { return h.MemberID == m.MemberID && h.Health }):
			line.State = "up"
		}
		members = append(members, line)
	}
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return members, nil
}

// PrintMembers prints the schedulers as a table.
func PrintMembers(w io.Writer, members []Member) {
	t := NewTable(w, "scheduler", "address", "state", "priority", "id", "release")
	for _, m := range members {
		if m.Leader {
			m.State += ", leader"
		}
		t.AppendRow(table.Row{m.Name, m.ClientURL, m.State, m.Priority, m.ID, cmp.Or(m.Release, "unknown")})
	}
	t.Render()
}
