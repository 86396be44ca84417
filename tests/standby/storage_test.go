//go:build linux

package standby

import (
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/flotillakv/flotilla/internal/testkit/s3test"
)

// storage is the S3 service of both sites.
type storage struct {
	*s3test.Server
	outage      atomic.Pointer[chooseFault] // nil while the service works
	changeReads atomic.Int64                // counts the requests for files of changes, with which a step begins
}

type chooseFault = func(*http.Request) s3test.Fault

func startStorage(t *testing.T) *storage {
	s := &storage{Server: s3test.Start(t)}
	s.Inject(func(r *http.Request) s3test.Fault {
		if r.Method == http.MethodGet && strings.HasPrefix(path.Base(r.URL.Path), "changes-") {
			s.changeReads.Add(1)
		}
		if choose := s.outage.Load(); choose != nil {
			return (*choose)(r)
		}
		return nil
	})
	return s
}
