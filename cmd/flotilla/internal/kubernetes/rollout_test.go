package kubernetes

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
)

// ServeHTTP stands in for Kubernetes, which here replaces a deleted pod at once.
func (w *world) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	var response any
	switch name := path.Base(r.URL.Path); {
	case r.Method == http.MethodDelete:
		w.change(name, updated)
	case name == "pods":
		response = map[string]any{"items": w.pods}
	default:
		response = w.sets[slices.IndexFunc(w.sets, func(s statefulSet) bool { return s.Metadata.Name == name })]
	}
	_ = json.NewEncoder(out).Encode(response) // the client reports a failure
}

func serveAPI(t *testing.T, kubernetes http.Handler) *apiServer {
	server := httptest.NewServer(kubernetes)
	t.Cleanup(server.Close)
	api := &apiServer{url: server.URL, namespace: "kv", tokenPath: filepath.Join(t.TempDir(), "token"), client: server.Client()}
	require.NoError(t, os.WriteFile(api.tokenPath, nil, 0o600))
	return api
}

// roll runs a rollout that gives up as soon as it has to wait.
func roll(t *testing.T, kubernetes http.Handler, canStop func(role, pod string) (canstop.Verdict, error)) (string, error) {
	var printed strings.Builder
	r := &rollout{con: &command.Console{Out: &printed}, api: serveAPI(t, kubernetes), self: "self", canStop: canStop}
	err := r.run(t.Context())
	return printed.String(), err
}

func TestRolloutDeletesOnlyPodsThatCanStop(t *testing.T) {
	printed, err := roll(t, newWorld(), func(_, pod string) (canstop.Verdict, error) {
		switch pod {
		case "store-2":
			return canstop.Verdict{Reason: "region 7 needs it"}, nil
		case "store-1":
			return canstop.Verdict{CanStop: true}, errors.New("no leader")
		}
		return canstop.Verdict{CanStop: true}, nil
	})

	require.Equal(t, `replacing scheduler-2: it can stop
replacing scheduler-1: it can stop
replacing scheduler-0: it can stop
replacing store-0: it can stop
`, printed)
	require.ErrorContains(t, err, "store-2 cannot stop: region 7 needs it; store-1 cannot stop: no leader")
}

func TestRolloutFailsAtOnceWithoutPermission(t *testing.T) {
	_, err := roll(t, http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		http.Error(out, `{"message": "pods is forbidden"}`, http.StatusForbidden)
	}), nil)
	require.EqualError(t, err, "Kubernetes responded with status 403: pods is forbidden")
}
