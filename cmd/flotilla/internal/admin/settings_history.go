package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// confirmShorterHistory warns if a change of settings lowers gc.life-time, and asks an interactive
// user to confirm. Scripts continue.
func confirmShorterHistory(con *command.Console, f *clusterFlags, values map[string]any) error {
	for name, value := range values {
		if clusterconfig.Find(name) != clusterconfig.GCLifeTime.Key {
			continue
		}

		var list []admin.Setting
		if err := f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
			list, _, err = api.Settings(ctx)
			return err
		}); err != nil {
			return err
		}

		if warning := historyWarning(list, value); warning != "" {
			con.Notef("%s", warning)
			if !f.Confirm(con, "Delete the older versions?") {
				return command.NotMet("nothing was changed")
			}
		}
	}
	return nil
}

// historyWarning says what is deleted if gc.life-time is set to wanted, or reset if that is null.
// It returns "" if nothing is, or if the scheduler will reject the value.
func historyWarning(list []admin.Setting, wanted any) string {
	key := clusterconfig.GCLifeTime
	at := slices.IndexFunc(list, func(s admin.Setting) bool { return s.Key == key.Name })
	if at < 0 {
		return ""
	}
	if string(clusterconfig.Encode(wanted)) == "null" {
		wanted = list[at].Configured
	}

	parse := func(value any) quantity.Duration {
		return key.In(clusterconfig.Values{key.Name: clusterconfig.Encode(value)}, 0)
	}
	from, to := parse(list[at].Value), parse(wanted)
	if to == 0 || to >= from {
		return ""
	}
	return fmt.Sprintf("%s falls from %v to %v: older versions will be deleted in all keyspaces; "+
		"flotilla keyspace history shortens the history of only one", key.Name, from, to)
}
