package admin

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

func confirmSettings(con *command.Console, f *clusterFlags) *cobra.Command {
	yes := false
	c := &cobra.Command{
		Use:   "confirm",
		Short: "Confirm the settings of a recovered scheduler",
		Long: `Confirm the settings of a scheduler that replaces a lost one.

Such a scheduler deletes neither surplus replicas nor old versions until its settings are
confirmed. It normally confirms them itself, from the copy that the stores keep. If it cannot,
flotilla status shows the reason. See docs/repair/lost-scheduler.md#recover-the-schedulers.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			report := new(health.Report)
			if err := f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				_, err := api.Health(ctx, report)
				return err
			}); err != nil {
				return err
			}
			if report.Unconfirmed == "" { // also on a release that has nothing to confirm
				const already = "The settings are confirmed already."
				return con.PrintResult(&f.Format, json.RawMessage(`"`+already+`"`), func() { fmt.Fprintln(con.Out, "the settings are confirmed already") })
			}
			if warning := confirmationWarning(report); !yes {
				if con.Notef("%s", warning); !f.Confirm(con, "Confirm the settings?") {
					return command.NotMet("nothing was changed")
				}
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				raw, err := api.ConfirmSettings(ctx)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { fmt.Fprintln(con.Out, "the settings are confirmed") })
			})
		},
	}
	return command.AddYes(c, &yes)
}

// confirmationWarning says what the scheduler deletes once its settings are confirmed.
func confirmationWarning(r *health.Report) string {
	text := "garbage collection will resume, and keep only what gc.life-time and the barriers in flotilla gc show require"
	replicas := 0
	for _, s := range r.Stores {
		replicas += s.Regions
	}
	if surplus := describeSurplus(r.Replicas, r.Counts.Regions, replicas); surplus != "" {
		text = fmt.Sprintf("%s is %d: %s; %s", replicasKey, r.Replicas, surplus, text)
	}
	return text
}
