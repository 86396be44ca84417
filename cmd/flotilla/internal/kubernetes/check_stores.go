package kubernetes

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// checkStores fails if a store of the cluster would have no pod among the given number.
//
// It calls listStores only if such a pod has a volume claim. Any other upgrade must pass while the
// cluster is down, because it may be the one that mends it. The claims also outlast an uninstall.
func checkStores(replicas int, namespace string, claims []string, listStores func() ([]*admin.Store, error)) error {
	var surplus []string
	podAt := make(map[string]string) // by the store's address
	for _, claim := range claims {
		digits, isStore := strings.CutPrefix(claim, "data-store-")
		if ordinal, err := strconv.Atoi(digits); isStore && err == nil && ordinal >= replicas {
			surplus = append(surplus, claim)
			podAt[storeAddress("store-"+digits, namespace)] = "store-" + digits
		}
	}
	if len(surplus) == 0 {
		return nil
	}

	stores, err := listStores()
	if err != nil {
		unknown := command.NotMet(fmt.Sprintf("store.replicas is %d, which leaves %s without a pod, and the cluster "+
			"cannot confirm that it needs no data there: %v", replicas, strings.Join(surplus, ", "), err))
		return command.Advise(unknown, "keep the earlier number until the cluster runs, or delete the claims of removed stores")
	}

	var needed []string
	for _, s := range stores {
		if pod := podAt[s.Store.Address]; pod != "" && metapb.StoreState(s.Store.State) != metapb.StoreState_Tombstone {
			needed = append(needed, fmt.Sprintf("store %d in pod %s", s.Store.ID, pod))
		}
	}
	if len(needed) == 0 {
		return nil
	}

	lost := command.NotMet(fmt.Sprintf("store.replicas is %d, but the cluster still has %s", replicas, strings.Join(needed, " and ")))
	return command.Advise(lost, "keep the earlier number, or run flotilla store remove for each, and wait until it is removed")
}
