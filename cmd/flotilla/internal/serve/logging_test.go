package serve

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/grpclog"

	"github.com/flotillakv/flotilla/logging"
)

// What gRPC and net/http log by themselves goes where the process logs.
func TestLibrariesLogToTheFile(t *testing.T) {
	c := logging.DefaultConfig()
	c.File.Filename = filepath.Join(t.TempDir(), "log")
	_, err := openLog(io.Discard, c)
	require.NoError(t, err)
	grpclog.Error("a stream broke")
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusOK)
		w.WriteHeader(http.StatusOK)
	}))
	response, err := web.Client().Get(web.URL)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	web.Close()
	text, err := os.ReadFile(c.File.Filename)
	require.NoError(t, err)
	require.Regexp(t, `\[ERROR\].*"a stream broke".*from=grpc`, string(text))
	require.Regexp(t, `\[WARN\].*superfluous`, string(text))
}
