package judges

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
)

// provider serves the requests of package testserver, which runs in the process of Kubernetes's
// tests. It handles one at a time, so a fault has ended before the next test begins.
type provider struct {
	t       *testing.T
	cluster *cluster
	faults  func(test string) []fault // those that a test tolerates

	mu        sync.Mutex
	keyspaces map[string]*keyspace
	planned   map[string]fault // by keyspace
	injected  map[fault]int
}

func newProvider(t *testing.T, faults func(test string) []fault) *provider {
	return &provider{
		t: t, cluster: startCluster(t), faults: faults,
		keyspaces: map[string]*keyspace{}, planned: map[string]fault{}, injected: map[fault]int{},
	}
}

func (p *provider) handler() http.Handler {
	mux := http.NewServeMux()
	for pattern, handle := range map[string]func(http.ResponseWriter, *http.Request) error{
		"POST /open":             p.open,
		"POST /fault/{keyspace}": p.fault,
		"POST /close/{keyspace}": p.close,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			p.mu.Lock()
			defer p.mu.Unlock()

			if err := handle(w, r); !assert.NoError(p.t, err, r.URL.Path) {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	return mux
}

func (p *provider) open(w http.ResponseWriter, r *http.Request) error {
	var flags []string
	if interval := r.FormValue("progress"); interval != "" {
		flags = []string{progressFlag + interval}
	}

	name := fmt.Sprint("test-", len(p.keyspaces)+1)
	k, err := p.cluster.openKeyspace(p.t.Context(), name, flags...)
	p.keyspaces[name] = k // after an error too, because the name may be taken
	if err != nil {
		return err
	}

	// Most tests write only a few times, so the fault comes early.
	faultAt := 0
	if faults := p.faults(r.FormValue("test")); len(faults) > 0 {
		p.planned[name] = faults[p.cluster.random.IntN(len(faults))]
		faultAt = 1 + p.cluster.random.IntN(4)
	}

	respond(w, map[string]any{"Name": name, "Endpoints": k.endpoints, "FaultAt": faultAt})
	return nil
}

// fault lets the test continue as soon as the fault has begun. Killed gateways are started again
// first, because a write fails if the client has not yet noticed that its connection is gone.
func (p *provider) fault(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("keyspace")
	k, f := p.keyspaces[name], p.planned[name]
	p.injected[f]++

	if f.action == pause || f.target != oneGateway && f.target != allGateways {
		return k.inject(p.t.Context(), f, func() { respond(w, f.String()) })
	}

	if err := k.inject(p.t.Context(), f, func() {}); err != nil {
		return err
	}
	respond(w, f.String())
	return nil
}

func (p *provider) close(w http.ResponseWriter, r *http.Request) error {
	if err := p.keyspaces[r.PathValue("keyspace")].close(); err != nil {
		return err
	}
	respond(w, nil)
	return nil
}

// respond sends the result at once. If that fails, so does the test that waits for it.
func respond(w http.ResponseWriter, result any) {
	_ = json.NewEncoder(w).Encode(result)
	_ = http.NewResponseController(w).Flush()
}
