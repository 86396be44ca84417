package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// memberZones returns replication.leader-zones and, if that is set, the members. It serves notes
// after a change that has succeeded, so a failure only results in no members.
func memberZones(ctx context.Context, api *admin.Client) (r settings.Replication, members []command.Member) {
	list, _, _ := api.Settings(ctx)
	for _, s := range list {
		if zones, ok := s.Value.([]any); ok && s.Key == "replication.leader-zones" {
			for _, zone := range zones {
				r.LeaderZones = append(r.LeaderZones, fmt.Sprint(zone))
			}
		}
	}

	if len(r.LeaderZones) > 0 {
		members, _ = command.ReadMembers(ctx, api)
	}
	return r, members
}

// warnOfMemberZones names the schedulers that replication.leader-zones cannot prefer.
func warnOfMemberZones(ctx context.Context, con *command.Console, api *admin.Client) {
	_, members := memberZones(ctx, api)
	for _, m := range members {
		if len(members) > 1 && m.State == "up" && m.Zone == "" {
			con.Notef("warning: scheduler %s has no zone: set the key zone in its file, and restart it", m.Name)
		}
	}
}

// notePreferredZone names the members whose zone will undo a transfer of the leadership.
func notePreferredZone(ctx context.Context, con *command.Console, api *admin.Client) {
	r, members := memberZones(ctx, api)
	i := slices.IndexFunc(members, func(m command.Member) bool { return m.Leader })
	if i < 0 {
		return
	}

	for _, m := range members {
		if m.Priority == members[i].Priority && r.ZoneRank(m.Zone) < r.ZoneRank(members[i].Zone) {
			con.Notef("%s is in a preferred zone, and takes over again while it is healthy", m.Name)
		}
	}
}
