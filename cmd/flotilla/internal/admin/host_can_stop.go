package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func hostCanStop(con *command.Console, f *clusterFlags) *cobra.Command {
	return canStopCommand(con, f, "host", f.checkHost, &cobra.Command{
		Use:   "can-stop HOST",
		Short: "Check that the cluster serves without a host",
		Long: `Check that the schedulers and every region keep a majority if all servers of this host stop now,
and that a gateway on another host is ready to take its clients.`,
		Example: "  flotilla host can-stop 10.0.0.1 --wait && ssh root@10.0.0.1 systemctl start flotilla-restart",
		Args:    oneHost,
	})
}

func (f *clusterFlags) checkHost(ctx context.Context, api *admin.Client, name string) (canstop.Verdict, error) {
	list, _, err := f.readHosts(ctx, api)
	if err != nil {
		return canstop.Verdict{}, err
	}
	h := list.Find(strings.ToLower(name))
	if h == nil {
		return canstop.Verdict{}, unknownHost(name)
	}

	var members, stores []uint64
	for _, s := range h.Schedulers {
		members = append(members, s.ID)
	}
	for _, s := range h.PresentStores() {
		stores = append(stores, s.ID)
	}

	warning := ""
	for _, id := range members {
		v, err := f.checkMemberWith(ctx, api, fmt.Sprint(id), members)
		if err != nil || !v.CanStop {
			return v, err
		}
		warning = cmp.Or(warning, v.Warning)
	}
	for _, id := range stores {
		v, err := checkStoreWith(ctx, api, id, stores)
		if err != nil || !v.CanStop {
			return v, err
		}
		warning = cmp.Or(warning, v.Warning)
	}

	v := list.CheckGateways(h)
	v.Warning = cmp.Or(warning, v.Warning)
	return v, nil
}

// checkStoreWith checks one of several stores that stop together.
func checkStoreWith(ctx context.Context, api *admin.Client, id uint64, together []uint64) (v canstop.Verdict, err error) {
	query := url.Values{}
	for _, other := range together {
		if other != id {
			query.Add("with", fmt.Sprint(other))
		}
	}

	_, err = api.Do(ctx, http.MethodGet, fmt.Sprintf("/pd/api/v1/flotilla/can-stop/%d?%s", id, query.Encode()), nil, &v)
	return v, err
}
