package setup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestEnsureChangesOnlyAClusterThatServes(t *testing.T) {
	const (
		unused   = `{"keyspaces": [{"id": 0, "name": "DEFAULT"}]}`
		used     = `{"keyspaces": [{"id": 0, "name": "DEFAULT"}, {"id": 1, "name": "shop"}]}`
		promoted = `{"role": "serving", "since": "2026-01-31T09:43:35Z"}`
	)
	for _, c := range []struct {
		role, keyspaces string
		hasFollower     bool
		why             string
	}{
		{`{"role": "serving"}`, unused, false, ""},
		{`{"role": "serving"}`, unused, true, "about to become a standby"},
		{`{"role": "serving"}`, used, true, ""},
		{promoted, unused, true, ""},
		{`{"role": "demoted"}`, used, false, "is demoted"},
		{`{"role": "standby"}`, used, false, "is a standby"},
		{`{"role": "promoting"}`, used, true, "is a standby"},
	} {
		api := admin.NewClient("http://scheduler", func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			if strings.HasSuffix(r.URL.Path, "/standby") {
				fmt.Fprint(w, c.role)
			} else {
				fmt.Fprint(w, c.keyspaces)
			}
			return w.Result(), nil
		})

		why, err := whyNoChanges(t.Context(), api, c.hasFollower)
		require.NoError(t, err)
		require.Equal(t, c.why == "", why == "", "%+v: %s", c, why)
		require.Contains(t, why, c.why)
	}
}
