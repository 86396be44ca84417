package admin

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestTheTableNamesTheLongestPhaseAndKeepsTextHarmless(t *testing.T) {
	var out, notes strings.Builder
	printSlow(&command.Console{Out: &out, Err: &notes}, &admin.SlowRequests{
		Requests: []admin.SlowRequest{{
			Store: 4, Region: 7, Method: "KvCommit", Seconds: 1.2345, Client: "10.0.0.9:5 (\x1b[2J\n\u202e)", Error: "deadline",
			Phases: []admin.Phase{{Name: "latch", Seconds: 0.2}, {Name: "raft", Seconds: 0.98765}, {Name: "apply", Seconds: 0.04685}},
		}, {Method: "RawGet"}},
		Missing: []admin.MissingStore{{Store: 5, Why: "the store does not offer this call"}},
	})
	require.Regexp(t, ` 4 +7  KvCommit +1.23s  raft 988ms .* deadline`, out.String())
	require.Equal(t, 3, strings.Count(out.String(), "\n"))
	require.False(t, strings.ContainsAny(out.String(), "\x1b\u202e"))
	require.Contains(t, notes.String(), "store 5 may be missing: the store does not offer this call")
}

func TestAnEmptyListSaysWhy(t *testing.T) {
	for want, list := range map[string]admin.SlowRequests{
		"longer than 100ms":        {ThresholdSeconds: 0.1},
		"No slow request is known": {Missing: []admin.MissingStore{{Store: 1}}},
		"No store records":         {},
	} {
		var out strings.Builder
		printSlow(&command.Console{Out: &out, Err: &out}, &list)
		require.Contains(t, out.String(), want)
		require.Equal(t, len(list.Missing) > 0, checkAllResponded(&list) != nil, want)
	}
}

func TestWithoutALimitTheRequestsOfAllStoresAreListed(t *testing.T) {
	api := admin.NewClient("http://scheduler", func(r *http.Request) (*http.Response, error) {
		store, _ := strconv.ParseUint(r.URL.Query().Get("store"), 10, 64)
		list := admin.SlowRequests{Requests: make([]admin.SlowRequest, admin.MaxSlowLimit)}
		for i := range list.Requests {
			list.Requests[i] = admin.SlowRequest{Store: store, Time: time.Unix(int64(-i), 0)}
		}

		var body any = list
		if strings.HasSuffix(r.URL.Path, "/stores") {
			body = admin.Stores{Stores: []*admin.Store{{Store: admin.StoreMeta{ID: 1}}, {Store: admin.StoreMeta{ID: 2}}}}
		}
		w := httptest.NewRecorder()
		err := json.NewEncoder(w).Encode(body)
		return w.Result(), err
	})

	list, err := fetchSlow(t.Context(), api, admin.SlowQuery{})
	require.NoError(t, err)
	require.Len(t, list.Requests, 2*admin.MaxSlowLimit)
	require.EqualValues(t, 2, list.Requests[1].Store, "the newest come first")
}
