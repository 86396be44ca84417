package judges

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/tests/etcd/faults"
)

// provider serves the requests of package testserver, which runs in the process of Kubernetes's
// tests. It handles one at a time, so a fault has ended before the next test begins.
type provider struct {
	t         *testing.T
	cluster   *faults.Cluster
	tolerated func(test string) []faults.Fault

	mu        sync.Mutex
	keyspaces map[string]*faults.Keyspace
	injected  map[faults.Fault]int
}

func newProvider(t *testing.T, tolerated func(test string) []faults.Fault) *provider {
	return &provider{
		t: t, cluster: faults.Start(t, *seed), tolerated: tolerated,
		keyspaces: map[string]*faults.Keyspace{}, injected: map[faults.Fault]int{},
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
	k, err := p.cluster.Open(name, flags...)
	p.keyspaces[name] = k // after an error too, because the name may be taken
	if err != nil {
		return err
	}

	// Most tests write only a few times, so the fault comes early.
	faultAt := 0
	if len(p.tolerated(r.FormValue("test"))) > 0 {
		faultAt = 1 + p.cluster.Random.IntN(4)
	}

	respond(w, map[string]any{"Name": name, "Dir": k.Dir, "Endpoints": k.Endpoints, "FaultAt": faultAt})
	return nil
}

// fault injects one of the faults that the test tolerates, and that have been the rarest so far.
//
// The test continues as soon as a brief fault has begun. It waits for the end of a takeover, and for
// the restart of a killed gateway or sequencer, because a write on a connection that is gone would fail.
func (p *provider) fault(w http.ResponseWriter, r *http.Request) error {
	k, choices := p.keyspaces[r.PathValue("keyspace")], slices.Clone(p.tolerated(r.FormValue("test")))
	p.cluster.Random.Shuffle(len(choices), func(i, j int) { choices[i], choices[j] = choices[j], choices[i] })
	f := slices.MinFunc(choices, func(a, b faults.Fault) int { return p.injected[a] - p.injected[b] })
	p.injected[f]++

	release := sync.OnceFunc(func() { respond(w, f.String()) })
	err := k.Inject(p.t.Context(), f, func(faults.Outage) {
		if !f.Takeover && (f.Action != faults.Kill || f.Target == faults.LeadingScheduler) {
			release()
		}
	})
	if err == nil {
		release()
	}
	return err
}

func (p *provider) close(w http.ResponseWriter, r *http.Request) error {
	if err := p.keyspaces[r.PathValue("keyspace")].Close(); err != nil {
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
