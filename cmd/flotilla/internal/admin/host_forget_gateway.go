package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func hostForgetGateway(con *command.Console, f *clusterFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "forget-gateway ADDRESS...",
		Short: "Stop reporting a retired gateway as missing",
		Long: `Remove gateways that no longer run from the findings and from Prometheus's targets. Give each
address as flotilla status shows it. A gateway that starts again is listed again.`,
		Example: "  flotilla host forget-gateway 10.0.0.7:8379",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, addresses []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				if err := forgetGateways(ctx, api, addresses); err != nil {
					return err
				}

				result := struct {
					Forgotten []string `json:"forgotten"`
				}{addresses}
				return con.PrintResult(&f.Format, result, func() {
					for _, address := range addresses {
						con.Printf("gateway %s is forgotten\n", address)
					}
				})
			})
		},
	}
}

// forgetGateways changes nothing unless all addresses belong to silent gateways.
func forgetGateways(ctx context.Context, api *admin.Client, addresses []string) error {
	list, _, err := api.Gateways(ctx)
	if err != nil {
		return err
	}

	for _, address := range addresses {
		switch at := slices.IndexFunc(list.Gateways, func(g admin.Gateway) bool { return g.Address == address }); {
		case at < 0:
			return command.Advise(command.NotFound(fmt.Sprintf("gateway %q", address)), "flotilla status")
		case !list.Gateways[at].Silent:
			return command.NotMet("gateway " + address + " has reported in the last 15 seconds: stop it first")
		}
	}

	for _, address := range addresses {
		if _, _, err := api.ForgetGateway(ctx, address); err != nil {
			return err
		}
	}
	return nil
}
