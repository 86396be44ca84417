package admin_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// respond returns a client whose requests all get the same response, and its last request.
func respond(status int, body string) (*admin.Client, *string) {
	last := new(string)
	return admin.NewClient("", func(r *http.Request) (*http.Response, error) {
		sent, err := io.ReadAll(r.Body)
		*last = r.Method + " " + r.URL.String() + " " + string(sent)
		w := httptest.NewRecorder()
		http.Error(w, body, status)
		return w.Result(), err
	}), last
}

// An older scheduler rejects fields that it does not know, and a newer one may add fields.
func TestOtherReleasesAreUnderstood(t *testing.T) {
	const body = `{"region_id":7,"newer":true}`
	c, sent := respond(http.StatusOK, body)
	o, raw, err := c.AddOperator(t.Context(), admin.OperatorRequest{Name: "add-peer", Region: 7, Store: 2})
	require.NoError(t, err)
	require.Equal(t, `POST /pd/api/v1/operators {"name":"add-peer","region_id":7,"store_id":2}`+"\n", *sent)
	require.EqualValues(t, 7, o.RegionID)
	require.JSONEq(t, body, string(raw))
}

func TestAMissingRouteOrFieldAsksForAnUpgrade(t *testing.T) {
	for _, c := range []struct {
		status           int
		body, code, text string
	}{
		{http.StatusNotFound, "page not found", errcode.NoRoute, "does not have this route"},
		{http.StatusNotFound, `{"error": "not served", "no_route": true}`, errcode.NoRoute, "does not have this route"},
		{
			http.StatusBadRequest, `{"error": "the body is not a request: json: unknown field \"rehearsal\""}`,
			errcode.FailedPrecondition, `does not know the field "rehearsal"`,
		},
	} {
		api, _ := respond(c.status, c.body)
		_, err := api.Do(t.Context(), http.MethodPost, "/route", nil, nil)
		require.ErrorContains(t, err, c.text)
		require.ErrorContains(t, err, "upgrade every scheduler")
		entry, _ := errcode.Of(err)
		require.Equal(t, c.code, entry.Code)
	}
}

func TestErrorsHaveTypes(t *testing.T) {
	get := func(status int, body string) error {
		c, _ := respond(status, body)
		_, _, err := c.Region(t.Context(), 7)
		return err
	}
	require.Equal(t, &admin.Error{StatusCode: http.StatusNotFound, Message: "no region"}, get(http.StatusNotFound, `{"error":"no region"}`))
	require.ErrorAs(t, get(http.StatusNotFound, "page not found"), new(*admin.NoRoute))
	require.ErrorContains(t, get(http.StatusOK, "<html>"), "cannot decode")
	err := get(http.StatusBadGateway, "{}")
	require.ErrorContains(t, err, "502")
	require.False(t, errors.As(err, new(*admin.Error)))
}
