package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/wait"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

var loadSpec = sync.OnceValues(func() (*openapi3.T, error) {
	loader := openapi3.NewLoader()
	spec, err := loader.LoadFromData(openAPIFile)
	if err != nil {
		return nil, err
	}
	for _, schema := range spec.Components.Schemas { // clients must accept new fields, but today's must all be described
		if len(schema.Value.Properties) > 0 {
			schema.Value.WithoutAdditionalProperties()
		}
	}
	return spec, spec.Validate(loader.Context)
})

func (f *fixture) spec() *openapi3.T {
	spec, err := loadSpec()
	require.NoError(f, err)
	return spec
}

func (f *fixture) errorList() string {
	return *f.spec().Components.Responses["Error"].Value.Description
}

// validate checks a response against the OpenAPI file, and also the JSON of an accepted request.
func (f *fixture) validate(resp *http.Response, sent string, body []byte) {
	f.Helper()
	req := resp.Request
	route := &routers.Route{Spec: f.spec(), Path: req.URL.Path, Method: req.Method}
	if route.Path != routePath(req) {
		route.Path = routePath(req) + "/{key}"
	}
	if route.PathItem = f.spec().Paths.Value(route.Path); route.PathItem != nil {
		route.Operation = route.PathItem.GetOperation(req.Method)
	}
	if route.Operation == nil {
		route.Operation = &openapi3.Operation{Responses: openapi3.NewResponses(openapi3.WithName("default", f.spec().Components.Responses["Error"].Value))}
	}
	status := fmt.Sprint(resp.StatusCode)
	f.seen[status] = true
	if resp.StatusCode >= 400 {
		code := resp.Header.Get(errcode.Header)
		require.Regexp(f, "- "+status+`:.* `+code+`[,\n]`, f.errorList())
		require.True(f, req.Method == "HEAD" || f.member(response{body: string(body)}, "code") == code)
	}
	if route.Operation.Responses.Value(status) == nil {
		status = "default"
	}
	f.seen[route.Operation.OperationID+" "+status] = true

	asGet := &http.Request{Method: "GET"} // the library skips the headers of a HEAD, too
	input := openapi3filter.ResponseValidationInput{
		RequestValidationInput: &openapi3filter.RequestValidationInput{Request: asGet, Route: route},
		Status:                 resp.StatusCode, Header: resp.Header,
		Options: &openapi3filter.Options{IncludeResponseStatus: true, ExcludeResponseBody: len(body) == 0},
	}
	require.NoError(f, openapi3filter.ValidateResponse(f.Context(), input.SetBodyBytes(body)))
	if req.Method == "POST" && sent != "" && resp.StatusCode == http.StatusOK {
		again := &openapi3filter.RequestValidationInput{Request: f.request("POST "+req.URL.RequestURI(), sent, "Content-Type: "+jsonType), Route: route}
		again.Options = &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc}
		require.NoError(f, openapi3filter.ValidateRequest(f.Context(), again))
	}
}

func TestOpenAPIDescribesEveryRouteAndStatus(t *testing.T) {
	f := start(t)
	f.cluster.KeyspaceOfKind("shop", "both")
	for _, path := range []string{" /v1/kv/k", " /v1/kv?key=k"} {
		f.expect(204, "PUT"+path, "v")
		for _, method := range []string{"GET", "HEAD", "PUT", "DELETE"} {
			f.expect(412, method+path, "", `If-Match: "other"`)
		}
		for _, method := range []string{"GET", "HEAD"} {
			f.expect(200, method+path, "")
			f.expect(304, method+path, "", "If-None-Match: *")
			f.expect(404, method+path+"2", "")
		}
		f.expect(204, "DELETE"+path, "")
	}
	f.expect(200, "POST /v1/increment/n", "")
	f.expect(200, "POST /v1/increment?key=n", "")
	f.expect(200, "DELETE /v1/kv?prefix=n", "")
	f.expect(200, "POST /v1/batch", `{"operations":[{"op":"put","key":"a","value":"1"},{"op":"put","key":"b","value":"2"}]}`)
	f.expect(200, "POST /v1/txn", `{"success":[{"op":"get","key":"a"}]}`)
	f.expect(200, "GET /v1/openapi.yaml", "")
	f.watch("").close()
	f.expect(403, "GET /v1/scan", "", "Sec-Fetch-Site: cross-site")
	secured := core.New(core.Options{Scheduler: f.scheduler, Secured: true})
	defer secured.Close()
	f.with(New(secured, Options{})).expect(401, "GET /v1/scan", "")
	f.expect(405, "GET /v1/txn", "")
	f.impatientReader().dial("PUT /v1/kv/k", "Content-Length: 1").expect(408)
	f.expect(409, "POST /v1/txn?keyspace=shop", "{}")
	f.dial("PUT /v1/kv/k", "Content-Length: 99999999").expect(413)
	f.expect(415, "PUT /v1/kv/k", "v", "Content-Encoding: br")

	token := f.member(f.expect(200, "GET /v1/scan?limit=1", ""), "next_page_token")
	f.cluster.Advance(24 * time.Hour)
	f.cluster.RunGC()
	wait.Until(t, "the page token is too old", func() bool { // the store learns of the safe point
		w := httptest.NewRecorder()
		f.server.Config.Handler.ServeHTTP(w, httptest.NewRequest("GET", "/v1/scan?page_token="+token, nil))
		return w.Code != http.StatusOK
	})
	f.expect(410, "GET /v1/scan?page_token="+token, "")

	f.loseResponses.Store(true)
	require.Empty(t, f.expect(500, "PUT /v1/kv/k?keyspace=shop", "v").Get("Retry-After"))
	f.service.Close()
	require.Equal(t, "1", f.expect(503, "GET /v1/kv/k", "").Get("Retry-After"))

	for _, r := range routes {
		require.NotNil(t, f.spec().Paths.Value(r.path).GetOperation(r.method))
	}
	for path, item := range f.spec().Paths.Map() {
		for method, op := range item.Operations() {
			rejected := f.expect(400, method+" "+path+"?unknown=1", "")
			for status := range op.Responses.Map() {
				require.True(t, f.seen[op.OperationID+" "+status], "no test of %s with the status %s", op.OperationID, status)
			}
			if method != "HEAD" && op.OperationID != "openapi" {
				_, accepted, _ := strings.Cut(f.member(rejected, "error"), "use ")
				require.ElementsMatch(t, strings.Split(accepted, ", "), urlParameters(item, op), op.OperationID)
			}
		}
	}
	for _, status := range regexp.MustCompile(`\d{3}`).FindAllString(f.errorList(), -1) {
		require.True(t, f.seen[status], "no test of the status %s", status)
	}
}

func urlParameters(item *openapi3.PathItem, op *openapi3.Operation) (names []string) {
	for _, p := range slices.Concat(item.Parameters, op.Parameters) {
		if p.Value.In != "header" && !slices.Contains(names, p.Value.Name) {
			names = append(names, p.Value.Name)
		}
	}
	return names
}
