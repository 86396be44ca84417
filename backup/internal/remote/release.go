package remote

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/network"
)

// ServerWithout names a store or a scheduler whose release lacks a feature, or returns "". It does
// not raise the feature level, which would prevent a downgrade.
func (c *Connection) ServerWithout(ctx context.Context, f feature.Feature) (string, error) {
	if inForce, err := c.InForce(ctx, f); inForce || err != nil {
		return "", err
	}

	var stores []*metapb.Store
	var leader string
	err := bulk.Retry(ctx, func() (err error) {
		if stores, err = c.Scheduler.GetAllStores(ctx); err == nil {
			leader, err = c.Scheduler.LeaderAddr(ctx)
		}
		return err
	})
	if err != nil {
		return "", err
	}

	for _, m := range c.membersKnownTo(ctx, leader).GetMembers() {
		for _, address := range m.ClientUrls {
			list := c.membersKnownTo(ctx, strings.TrimPrefix(address, c.scheme+"://"))
			if list.GetLeader() != nil && !f.In(extpb.GetMembersResponse(list).Level()) {
				return fmt.Sprintf("scheduler %q", m.Name), nil
			}
		}
	}
	for _, s := range stores {
		if !f.In(extpb.Store(s).Level()) {
			return fmt.Sprintf("store %d", s.Id), nil
		}
	}
	return "", ctx.Err()
}

// membersKnownTo returns nil if a scheduler does not respond. Such a one holds no level back.
func (c *Connection) membersKnownTo(ctx context.Context, addr string) *pdpb.GetMembersResponse {
	conn, err := network.Dial(addr, c.credentials)
	if err != nil {
		return nil
	}
	defer conn.Close()

	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	list, _ := pdpb.NewPDClient(conn).GetMembers(ctx, new(pdpb.GetMembersRequest))
	return list
}
