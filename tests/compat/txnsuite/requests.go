package txnsuite

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
)

// This file has the requests for which the client has no call of its own.

// send sends a request to the leader of a key's region, until it gets no region error.
func (s *suite) send(t *testing.T, key string, kind tikvrpc.CmdType, request any) (answer any) {
	t.Helper()
	waitFor(t, "a response without a region error", func() bool {
		bo := tikv.NewBackoffer(within(t, time.Minute), 60_000)
		at, err := s.GetRegionCache().LocateKey(bo, []byte(key))
		check(t, err)
		response, err := s.SendReq(bo, tikvrpc.NewRequest(kind, request), at.Region, 30*time.Second)
		check(t, err)
		failure, err := response.GetRegionError()
		check(t, err)
		answer = response.Resp
		return failure == nil
	})
	return answer
}

// sendTo sends a request to a store.
func (s *suite) sendTo(t *testing.T, address string, request *tikvrpc.Request) any {
	t.Helper()
	response, err := s.link.Client.SendRequest(within(t, time.Minute), address, request, 30*time.Second)
	check(t, err)
	return response.Resp
}

func (s *suite) stores(t *testing.T) []*metapb.Store {
	t.Helper()
	stores, err := s.GetPDClient().GetAllStores(within(t, time.Minute))
	check(t, err)
	return stores
}

// region returns the region of a key, as the scheduler knows it now.
func (s *suite) region(t *testing.T, key string) *metapb.Region {
	t.Helper()
	found, err := s.GetPDClient().GetRegion(within(t, time.Minute), []byte(key))
	check(t, err)
	return found.Meta
}

func onStore(id uint64) func(*metapb.Peer) bool {
	return func(p *metapb.Peer) bool { return p.StoreId == id }
}

// callScheduler calls a route of PD's HTTP API.
func (s *suite) callScheduler(t *testing.T, method, route, body string, into any) error {
	address := "http://" + strings.TrimPrefix(s.scheduler[0], "http://") + "/pd/api/v1/" + route
	request, err := http.NewRequestWithContext(within(t, time.Minute), method, address, strings.NewReader(body))
	check(t, err)
	answer, err := http.DefaultClient.Do(request)
	check(t, err)
	defer func() { _ = answer.Body.Close() }() // read to its end
	text, err := io.ReadAll(answer.Body)
	if check(t, err); answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", route, answer.Status, text)
	}
	return json.Unmarshal(text, into)
}

// spreadLeaders lets a different store lead the region of each key. Balancing may undo that.
func (s *suite) spreadLeaders(t *testing.T, keys ...string) {
	t.Helper()
	for i, store := range s.stores(t)[:len(keys)] {
		waitFor(t, "a leader moves", func() bool {
			found, err := s.GetPDClient().GetRegion(within(t, time.Minute), []byte(keys[i]))
			if check(t, err); found == nil || string(found.Meta.StartKey) != keys[i] {
				return false // the split is not reported yet
			}
			if found.Leader.GetStoreId() == store.Id {
				return true
			}
			order := fmt.Sprintf(`{"name": "transfer-leader", "region_id": %d, "to_store_id": %d}`, found.Meta.Id, store.Id)
			_ = s.callScheduler(t, http.MethodPost, "operators", order, new(any)) // rejected while an operator runs
			return false
		})
	}
}
