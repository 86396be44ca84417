package inventory

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// maxEndpoints limits the addresses of members that the cluster remembers.
const maxEndpoints = 64

func (in *Inventory) loadEndpoints(ctx context.Context) error {
	item, err := in.o.KV.Get(ctx, storage.EndpointsPath)
	if item != nil {
		_ = json.Unmarshal(item.Value, &in.endpoints) // an invalid record counts as absent
	}
	return err
}

func (in *Inventory) knownEndpoints() []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.endpoints
}

func (in *Inventory) presentEndpoints() (addrs []string) {
	for _, m := range in.o.Members() {
		if len(m.ClientURLs) > 0 {
			addrs = append(addrs, member.Authority(m.ClientURLs[0]))
		}
	}
	return addrs
}

// saveEndpoints writes only if a member has a new address.
func (in *Inventory) saveEndpoints(ctx context.Context) error {
	known := in.knownEndpoints()
	added := slices.DeleteFunc(in.presentEndpoints(), func(addr string) bool { return slices.Contains(known, addr) })
	if len(added) == 0 {
		return nil
	}

	all := slices.Concat(known, added)
	all = all[max(0, len(all)-maxEndpoints):]
	if err := storage.Replace(ctx, in.o.KV, storage.Put(storage.EndpointsPath, clusterconfig.Encode(all))); err != nil {
		return err
	}

	in.mu.Lock()
	defer in.mu.Unlock()
	in.endpoints = all
	return nil
}

// outdatedEndpoints returns the former members in a server's configuration, if at most one member is
// left there. An unknown address may be a name or a load balancer that leads to all members.
func outdatedEndpoints(config clusterconfig.Values, known, present []string) (former []string) {
	var listed []string
	_ = json.Unmarshal(config[clusterconfig.EndpointsKey], &listed) // a very long list is reported as a checksum

	left := 0
	for _, url := range listed {
		switch addr := member.Authority(url); {
		case slices.Contains(present, addr):
			left++
		case slices.Contains(known, addr):
			former = append(former, addr)
		default:
			return nil
		}
	}

	if left > 1 || left == len(present) {
		return nil
	}
	return former
}
