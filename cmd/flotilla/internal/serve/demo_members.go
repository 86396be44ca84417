package serve

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// showMembers changes the schedulers' leader between two timestamps, and lists the members.
func showMembers(ctx context.Context, con *command.Console, cluster *embedded.Cluster) error {
	c, err := scheduler.New(ctx, cluster.Endpoints(), scheduler.Options{})
	if err != nil {
		return err
	}
	defer c.Close()
	var plain command.Cluster
	return plain.AtLeader(ctx, c, func(api *admin.Client) error {
		physical, logical, err := c.GetTS(ctx)
		if err != nil {
			return err
		}
		con.Printf("timestamp %d.%d; the leader of the schedulers resigns\n", physical, logical)
		began := time.Now()
		if _, err := api.TransferLeader(ctx, ""); err != nil {
			return err
		}
		if physical, logical, err = c.GetTS(ctx); err != nil {
			return err
		}
		con.Printf("timestamp %d.%d comes from the next leader, %s later\n", physical, logical, time.Since(began).Round(time.Millisecond))
		members, err := plain.FetchMembers(ctx, c)
		if err == nil {
			command.PrintMembers(con.Out, members)
		}
		return err
	})
}
