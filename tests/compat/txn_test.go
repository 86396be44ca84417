package compat

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// TestTransactions makes every call of the older transactional clients.
func TestTransactions(t *testing.T) {
	eachModule(t, []string{"cgv201", "cgv204", "cgv207"}, func(t *testing.T, module string) {
		inBothModes(t, job{module: module, flags: []string{"-v", "-run=^TestTxnClient$"}}, job.runOnDev)
	})
}

// TestNewestClient does the same with the newest client, whose tests start their own clusters.
func TestNewestClient(t *testing.T) {
	requireBinary(t)
	t.Parallel()
	inBothModes(t, job{module: "cgv208", packages: ".", flags: []string{"-v", "-tags=cgv208"}}, func(j job, t *testing.T) { j.test(t) })
}

// inBothModes runs a job of txnsuite with two phases, and with async commit and one phase. With
// -short, only cgv204 runs the first mode, and only the others run the second.
func inBothModes(t *testing.T, j job, run func(job, *testing.T)) {
	for i, name := range []string{"TwoPhases", "OneRound"} {
		oneRound := i == 1
		if testing.Short() && oneRound == (j.module == "cgv204") {
			continue
		}
		j := j
		if !oneRound {
			j.flags = append(slices.Clip(j.flags), "-run=^TestTxnClient$") // the other tests have one mode
		}
		j.env = []string{fmt.Sprint("FLOTILLA_ONE_ROUND=", oneRound)}
		t.Run(name, func(t *testing.T) { run(j, t) })
	}
}

func TestPatternOfJuiceFS(t *testing.T) {
	requireBinary(t)
	t.Parallel()
	job{module: "cgv208", packages: "./juicefs", flags: []string{"-v"}}.runOnCluster(t, startCluster(t))
}

func TestPatternOfSurrealDB(t *testing.T) {
	requireBinary(t)
	t.Parallel()
	job{module: "surrealdb", flags: []string{"-v", "-skip=^TestDefaultKeyspace"}}.runOnCluster(t, startCluster(t))
}

// TestTransactionsOverFaults commits transactions over several regions, while leaders move
// and stores are killed and started again.
func TestTransactionsOverFaults(t *testing.T) {
	requireBinary(t)
	t.Parallel()
	c := startCluster(t)
	door := httptest.NewServer(&operator{c})
	defer door.Close()
	lasts := "10s"
	if *full {
		lasts = "5m"
	}
	job{
		module: "cgv207",
		flags:  []string{"-v", "-run=^TestTxn(Pairs|Bank)$"},
		env:    []string{"FLOTILLA_OPERATOR=" + door.URL, "FLOTILLA_LASTS=" + lasts},
	}.runOnCluster(t, c)
}

// operator does for a suite what no client can do. Stores and the scheduler are named by
// their address.
type operator struct{ *process.Cluster }

func (o *operator) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
	defer cancel()
	switch err := o.do(ctx, r); {
	case errors.Is(err, errNotNow):
		http.Error(w, err.Error(), http.StatusConflict)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (o *operator) do(ctx context.Context, r *http.Request) error {
	if err := r.ParseForm(); err != nil {
		return err
	}
	switch r.URL.Path {
	case "/region":
		return o.changeRegion(ctx, r.PostForm["argument"])
	case "/kill", "/start":
		for _, role := range o.Roles() {
			if role.Address != r.PostFormValue("address") {
				continue
			}
			if r.URL.Path == "/kill" {
				return role.Kill()
			}
			if err := role.Restart(); err != nil {
				return err
			}
			return role.WaitReady(ctx)
		}
		return fmt.Errorf("nothing has the address %q", r.PostFormValue("address"))
	}
	return o.doInKeyspace(ctx, r)
}

// errNotNow: the region has gone, it cannot be changed right now, or the scheduler is away.
var errNotNow = errors.New("not now")

// changeRegion runs `flotilla region`.
func (o *operator) changeRegion(ctx context.Context, arguments []string) error {
	binary, err := process.Binary()
	if err != nil {
		return err
	}
	arguments = slices.Concat([]string{"region"}, arguments, []string{"--no-wait"}, o.Flags())
	out, err := exec.CommandContext(ctx, binary, arguments...).CombinedOutput()
	if errors.As(err, new(*exec.ExitError)) {
		return fmt.Errorf("%w: %s", errNotNow, out)
	}
	return err
}
