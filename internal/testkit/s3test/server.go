package s3test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// The bucket that exists, and the keys in the environment.
const (
	Bucket    = "backups"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
)

// Server is a service with one empty bucket. It stops when its test ends.
type Server struct {
	URL      string // s3://backups/test, which needs the environment
	Endpoint string // http://127.0.0.1:port

	service http.Handler
	trap    string
	choose  atomic.Pointer[func(*http.Request) Fault]
}

// Start starts a service without faults.
func Start(t testing.TB) *Server {
	t.Helper()
	objects := s3mem.New()
	if err := objects.CreateBucket(Bucket); err != nil {
		t.Fatal(err)
	}
	s := &Server{URL: "s3://" + Bucket + "/test", service: gofakes3.New(objects).Server()}
	s.Endpoint = listen(t, s)
	s.trap = listen(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a request was about to leave the machine: %s %s", r.Method, r.RequestURI)
		w.WriteHeader(http.StatusForbidden)
	}))
	return s
}

func listen(t testing.TB, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(func() {
		server.CloseClientConnections() // ends stalled requests
		server.Close()
	})
	return server.URL
}

// Inject makes choose decide the fault of each later request. It is called concurrently, and
// returns nil for a request that is served normally. Inject(nil) ends the faults.
func (s *Server) Inject(choose func(*http.Request) Fault) { s.choose.Store(&choose) }

// ServeHTTP serves a request with its fault.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if choose := s.choose.Load(); choose != nil && *choose != nil {
		if fault := (*choose)(r); fault != nil {
			fault(w, r, s.service)
			return
		}
	}
	s.service.ServeHTTP(w, r)
}

// Env returns the variables that lead a client to this service, as NAME=value. They must follow
// those of the machine, which they override.
func (s *Server) Env() []string {
	env := []string{
		"AWS_ENDPOINT_URL=" + s.Endpoint, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey,
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + s.trap,
		"HTTP_PROXY=" + s.trap, "HTTPS_PROXY=" + s.trap, "http_proxy=" + s.trap, "https_proxy=" + s.trap, "NO_PROXY=", "no_proxy=",
	}
	for _, name := range []string{
		"ENDPOINT_URL_S3", "ENDPOINT_URL_STS", "DEFAULT_REGION", "ACCESS_KEY", "SECRET_KEY", "SESSION_TOKEN", "PROFILE", "CA_BUNDLE",
		"WEB_IDENTITY_TOKEN_FILE", "ROLE_ARN", "ROLE_SESSION_NAME", "CONTAINER_CREDENTIALS_RELATIVE_URI",
		"CONTAINER_CREDENTIALS_FULL_URI", "CONTAINER_AUTHORIZATION_TOKEN", "CONTAINER_AUTHORIZATION_TOKEN_FILE",
	} {
		env = append(env, "AWS_"+name+"=")
	}
	return env
}

// Setenv sets Env in this process until the test ends. The test cannot be parallel.
func (s *Server) Setenv(t testing.TB) {
	for _, variable := range s.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}
