package gateway

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

func TestRecipeCounterTakesOneRequestForEachIncrement(t *testing.T) {
	a := startApp(t)
	var seen sync.Map
	a.workers(40, func(int) {
		for range 10 {
			_, twice := seen.LoadOrStore(a.send("POST", "/v1/increment/visits", ""), true)
			require.False(t, twice)
		}
	})()
	require.Equal(t, "400", a.send("GET", "/v1/kv/visits", ""))
}

func TestRecipeCountersInOneRequestStayEqual(t *testing.T) {
	a := startApp(t)
	for _, size := range []int{2, 70} { // the gateway locks a large transaction in another way
		a.workers(4, func(id int) {
			var ops []string
			for i := range size { // each worker has its own order
				n := (i + id) % size
				ops = append(ops, fmt.Sprintf(`{"op": "increment", "key": "%c/%d/%d"}`, "az"[n%2], size, n))
			}

			for range 3 {
				results := a.txn(`{"success": [%s]}`, strings.Join(ops, ",")).Results
				for _, r := range results {
					require.Equal(t, results[0].Value, r.Value)
				}
			}
		})()
		require.Equal(t, "12", a.send("GET", fmt.Sprintf("/v1/kv/a/%d/0", size), ""))
	}
}

func TestRecipeRateCounterExpiresUnderLoad(t *testing.T) {
	a := startApp(t)
	var windows atomic.Int32
	done := a.workers(8, func(int) {
		for windows.Load() < 2 {
			if a.send("POST", "/v1/increment/rate?ttl_seconds=1", "") == "1" {
				windows.Add(1)
			}
		}
	})
	wait.Until(t, "a second window begins", func() bool { return windows.Load() >= 2 })
	done()
}

func TestRecipeRetriesWithAMarkerCountOnce(t *testing.T) {
	a := startApp(t)
	var applied atomic.Int32
	a.workers(4, func(int) {
		for request := range 25 {
			response := a.txn(`{"conditions": [{"key": "done/%d", "exists": false}],
				"success": [{"op": "put", "key": "done/%[1]d", "value": "", "ttl_seconds": 3600},
					{"op": "increment", "key": "sold", "delta": 3}],
				"failure": [{"op": "get", "key": "sold"}]}`, request)
			require.Equal(t, response.Succeeded, response.Commit != 0)
			if response.Succeeded {
				applied.Add(1)
			}
		}
	})()
	require.EqualValues(t, 25, applied.Load())
	require.Equal(t, "75", a.send("GET", "/v1/kv/sold", ""))
}

func TestRecipeQueueGivesEachItemToOneConsumer(t *testing.T) {
	a := startApp(t)
	var taken atomic.Int32
	a.workers(4, func(int) {
		for range 10 {
			number := a.send("POST", "/v1/increment/queue-tail", "")
			a.send("PUT", fmt.Sprintf("/v1/kv/queue/%020s", number), "item")
		}

		for items := a.scan("queue/").Pairs; len(items) > 0; items = a.scan("queue/").Pairs {
			const take = `{"conditions": [{"key": %q, "exists": true}], "success": [{"op": "delete", "key": %[1]q}]}`
			if a.txn(take, items[0].Key).Succeeded {
				taken.Add(1)
			}
		}
	})()
	require.EqualValues(t, 40, taken.Load())
}

func TestRecipeSessionExpiresAndStaysClosed(t *testing.T) {
	a := startApp(t)
	const extend = `{"conditions": [{"key": "session", "value": "ada"}],
		"success": [{"op": "put", "key": "session", "value": "ada", "ttl_seconds": 1}]}`
	a.send("PUT", "/v1/kv/session?ttl_seconds=3600", "ada")
	events := a.watch("key=session")
	require.True(t, a.txn(extend).Succeeded)

	firstEvent("delete", events)
	require.False(t, a.txn(extend).Succeeded)
}

func TestRecipeWatchResumesWithoutAGap(t *testing.T) {
	a := startApp(t)
	position := firstEvent("resolved", a.watch("key=n")).Position
	for seen := 0; seen < 60; {
		done := a.workers(4, func(int) {
			for range 5 {
				a.send("POST", "/v1/increment/n", "")
			}
		})

		before := seen
		for e := range a.watch("key=n&transactions=true&since=" + position) {
			if e.Event == "put" {
				seen++
				require.Equal(t, strconv.Itoa(seen), e.Value)
			}
			if e.Event == "resolved" && seen > before {
				position = e.Position
				break
			}
		}
		done()
	}
}
