package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

const replicasKey = "replication.max-replicas"

// confirmFewerReplicas warns if a change of settings makes the scheduler delete replicas, and asks an
// interactive user to confirm. Scripts continue.
func confirmFewerReplicas(con *command.Console, f *clusterFlags, values map[string]any) error {
	wanted, named := wantedReplicas(values)
	if !named {
		return nil
	}
	var warning string
	if err := f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
		warning, err = replicasWarning(ctx, api, wanted)
		return err
	}); err != nil || warning == "" {
		return err
	}
	con.Notef("%s", warning)
	if !f.Confirm(con, "Delete the replicas?") {
		return command.NotMet("nothing was changed")
	}
	return nil
}

// wantedReplicas returns the number of replicas that values set, or 0 if they reset it. named is
// false if they do neither, or if the scheduler will reject the number.
func wantedReplicas(values map[string]any) (replicas int, named bool) {
	own := make(map[string]json.RawMessage)
	for key, value := range values {
		if strings.HasSuffix("."+replicasKey, "."+key) {
			own[key], _ = json.Marshal(value) // a string, valid JSON or nil
		}
	}
	changes := settings.Changes{Values: make(map[string]json.RawMessage)}
	switch {
	case len(own) == 0 || changes.Set(own) != nil:
		return 0, false
	case len(changes.Values) == 0:
		return 0, true
	}
	return int(settings.Default().With(changes).Replication.MaxReplicas), true
}

// replicasWarning says what is deleted if the number of replicas is set to wanted, or reset if that
// is 0. It returns "" if nothing is.
func replicasWarning(ctx context.Context, api *admin.Client, wanted int) (string, error) {
	list, _, err := api.Settings(ctx)
	at := slices.IndexFunc(list, func(s admin.Setting) bool { return s.Key == replicasKey })
	if err != nil || at < 0 {
		return "", err
	}
	now, _ := list[at].Value.(float64)
	if wanted == 0 {
		configured, _ := list[at].Configured.(float64)
		wanted = int(configured)
	}
	if wanted == 0 || wanted >= int(now) {
		return "", nil
	}
	stores, _, err := api.Stores(ctx)
	if err != nil {
		return "", err
	}
	replicas := 0
	for _, s := range stores.Stores {
		replicas += s.Status.RegionCount
	}
	if replicas == 0 {
		return "", nil // the first region is still waiting for its stores
	}
	regions, _, err := api.Regions(ctx, nil, 1)
	if err != nil {
		return "", err
	}
	return describeDeletion(int(now), wanted, regions.Count, replicas), nil
}

// describeDeletion says what becomes of the replicas of a cluster if their number falls. It returns
// "" if the regions have no more than they will keep.
func describeDeletion(from, to, regions, replicas int) string {
	if text := describeSurplus(to, regions, replicas); text != "" {
		return fmt.Sprintf("%s falls from %d to %d: %s", replicasKey, from, to, text)
	}
	return ""
}

// describeSurplus is the part of describeDeletion that does not depend on the earlier number.
func describeSurplus(to, regions, replicas int) string {
	surplus := replicas - regions*to
	if surplus <= 0 {
		return ""
	}
	text := fmt.Sprintf("the scheduler will delete %d of the %d replicas of %s", surplus, replicas, command.Count(regions, "region"))
	switch to {
	case 1:
		text += "; losing one disk then loses data"
	case 2:
		text += "; a region then stops while either of its two stores is down"
	}
	return text
}
