package gateway

import (
	"bufio"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/testcluster"
)

// app sends the requests of the manual's recipes to two gateways in turn. It never repeats one.
type app struct {
	*testing.T
	cluster  *testcluster.Cluster
	gateways [2]*testGateway
	sent     atomic.Uint64
}

func startApp(t *testing.T) *app {
	t.Parallel()
	a := &app{T: t, cluster: testcluster.Start(t, testcluster.Stores(1))}
	a.cluster.SplitTxn([]byte("d"), []byte("m")) // so that most transactions span regions
	for i := range a.gateways {
		a.gateways[i] = startGateway(t, a.cluster.Endpoint())
	}
	return a
}

func (a *app) next() *testGateway { return a.gateways[a.sent.Add(1)%2] }

// send returns the body of a response, which must be a success.
func (a *app) send(method, path, body string) string {
	status, text := a.next().do(method, path, body)
	require.Contains(a, []int{http.StatusOK, http.StatusNoContent}, status, text)
	return text
}

// document has the fields of all responses and events.
type document struct {
	Event, Key, Value, Position string
	Succeeded                   bool
	Commit                      uint64 `json:"commit_ts,string"`
	Results, Pairs              []document
}

func (a *app) decode(text string) (d document) {
	require.NoError(a, json.Unmarshal([]byte(text), &d))
	return d
}

func (a *app) txn(format string, args ...any) document {
	return a.decode(a.send("POST", "/v1/txn", fmt.Sprintf(format, args...)))
}

func (a *app) scan(prefix string) document {
	return a.decode(a.send("GET", "/v1/scan?prefix="+prefix, ""))
}

// watch returns once the watch has begun. The caller must leave the loop before the events end.
func (a *app) watch(query string) iter.Seq[document] {
	g := a.next()
	request, err := http.NewRequestWithContext(rpcContext(a.T), "GET", g.url+"/v1/watch?"+query, nil)
	require.NoError(a, err)
	response, err := g.web.Do(request)
	require.NoError(a, err)

	return func(yield func(document) bool) {
		defer response.Body.Close()
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok && !yield(a.decode(data)) {
				return
			}
		}
		a.Fatalf("the watch with status %d has ended: %v", response.StatusCode, lines.Err())
	}
}

// firstEvent returns the first event that has a name, and ends the watch.
func firstEvent(name string, events iter.Seq[document]) (e document) {
	for e = range events {
		if e.Event == name {
			break
		}
	}
	return e
}

// workers starts n workers, and returns a function that waits for them.
func (a *app) workers(n int, work func(id int)) (wait func()) {
	var all sync.WaitGroup
	for id := range n {
		all.Go(func() { work(id) })
	}
	a.Cleanup(all.Wait)
	return all.Wait
}
