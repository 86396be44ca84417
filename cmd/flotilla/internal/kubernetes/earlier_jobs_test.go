package kubernetes

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEarlierJobsStayOnlyWithoutPermission(t *testing.T) {
	respond := func(status int) *apiServer {
		return serveAPI(t, http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) { http.Error(out, "{}", status) }))
	}

	require.NoError(t, deleteEarlierJobs(t.Context(), respond(http.StatusForbidden)))
	require.ErrorContains(t, deleteEarlierJobs(t.Context(), respond(http.StatusServiceUnavailable)), "status 503")
}
