package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// hostLoad writes through both APIs of one gateway at a time, and never repeats a request.
type hostLoad struct {
	mu      sync.RWMutex // held for reading during a request, like a load balancer that drains a host
	gateway int
	written atomic.Int64
	kube    *process.App
}

func (h *threeHosts) startLoad() (_ *hostLoad, stop func()) {
	kube, err := h.AddEtcdApp(h.ctx, "kube")
	require.NoError(h.t, err)
	shop, err := h.Certificate("shop").HTTPClient(nil)
	require.NoError(h.t, err)
	etcd, err := kube.Certificate.HTTPClient(nil)
	require.NoError(h.t, err)

	w := &hostLoad{kube: kube}
	ctx, cancel := context.WithCancel(h.ctx)
	var running sync.WaitGroup
	write := func(client *http.Client, method, body string, url func(gateway int) string) {
		for ctx.Err() == nil {
			w.mu.RLock()
			err := send(client, method, url(w.gateway), body)
			w.mu.RUnlock()
			if !assert.NoError(h.t, err) {
				return
			}
			w.written.Add(1)
		}
	}
	running.Go(func() {
		write(shop, http.MethodPut, "paid", func(i int) string { return "https://" + h.Gateways[i].Address + "/v1/kv/order/2?keyspace=shop" })
	})
	running.Go(func() {
		write(etcd, http.MethodPost, `{"key":"aw==","value":"dg=="}`, func(i int) string { return kube.Endpoints[i] + "/v3/kv/put" })
	})
	return w, func() { cancel(); running.Wait() }
}

func send(client *http.Client, method, url, body string) error {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s: %s", method, url, response.Status, text)
	}
	return err
}

func (w *hostLoad) moveTo(gateway int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gateway = gateway
}

func (w *hostLoad) awaitProgress(t *testing.T) {
	before := w.written.Load()
	wait.Until(t, "more writes succeed", func() bool { return t.Failed() || w.written.Load() > before+20 })
}

// whileStopped stops a host in order under the load, calls a function, and starts the host again.
func (h *threeHosts) whileStopped(w *hostLoad, i int, do func()) {
	h.await("admin", "can stop", "host", "can-stop", h.Hosts[i], "--wait")
	w.moveTo((i + 1) % len(h.Hosts))
	require.NoError(h.t, h.StopHost(i, time.Minute))
	do()
	w.awaitProgress(h.t)

	require.NoError(h.t, h.StartHost(i))
	require.NoError(h.t, h.Gateways[i].WaitReady(h.ctx))
	require.NoError(h.t, h.WaitEtcd(h.ctx, w.kube))
}

func TestHostsChangeToOneProcessUnderLoad(t *testing.T) {
	h := startThreeHosts(t)
	w, stop := h.startLoad()
	defer stop()

	for i, host := range h.Hosts {
		h.whileStopped(w, i, func() { h.expect(0, "flotilla server --config", "init", h.Path(), "--convert", host) })
	}
	require.Len(t, h.Processes(), 3)
	h.await("admin", "one process", "host", "list")

	// The host that stops leads the schedulers and a region.
	status, err := h.Stores[0].StoreStatus(h.ctx)
	require.NoError(t, err)
	region := status.Regions[0].ID
	h.await("admin", "", "balance", "pause")
	h.await("admin", "", "member", "transfer", h.Hosts[0])
	wait.Passes(t, func(t *assert.CollectT) {
		h.run("region", "transfer", fmt.Sprint(region), fmt.Sprint(status.StoreID), "--client-dir", h.Path("admin"))
		require.True(t, h.leads(0, region))
	})

	h.whileStopped(w, 0, func() {
		// After a kill, the others would elect a leader only when the lease has run out.
		assert.True(t, h.leads(1, region) || h.leads(2, region), "the store has not transferred its leader")
		assert.Regexp(t, `(?s)gateway stopped.*transferring the leadership`, string(h.Stores[0].Tail(200)))
		h.expect(0, "flotilla store --config", "init", h.Path(), "--convert", h.Hosts[0], "--separate-roles")
	})
	h.await("admin", "separate roles", "host", "list")
	w.moveTo(0)
	w.awaitProgress(t)
	stop()

	// One process also continues the cluster alone, for which it restarts only its scheduler.
	require.NoError(t, h.WaitCaughtUp(h.ctx))
	h.kill(h.Members[0].Role, h.Stores[0], h.Gateways[0].Role, h.Stores[2])
	wait.Until(t, "the survivor's scheduler has lost its leader", func() bool { return h.Members[1].Ready(h.ctx) != nil })
	h.expect(0, "serves again", "recover", "hosts", h.Path(h.Hosts[1]), "--yes", "--rebuild-etcd")
	h.await("shop", "paid", "kv", "get", "order/2")
}

func (h *threeHosts) leads(store int, region uint64) bool {
	status, err := h.Stores[store].StoreStatus(h.ctx)
	return err == nil && slices.ContainsFunc(status.Regions, func(r process.Region) bool { return r.ID == region && r.Leads })
}
