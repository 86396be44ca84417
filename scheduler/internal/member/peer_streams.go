package member

import (
	"context"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/flotillakv/flotilla/env"
)

// removalCheckInterval is how often a stream checks that its member still exists. etcd has no notification for that.
const removalCheckInterval = 200 * time.Millisecond

// failWritesToRemoved makes the writes to a member's Raft streams fail once the member is removed.
//
// When etcd removes a member, it waits for these writes, and sends nothing to the other members
// meanwhile. The sockets of a lost host fill up, and a write to them blocks for five seconds,
// which is long enough for the leading scheduler to lose its lease.
func failWritesToRemoved(isRemoved func(member uint64) bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		member, err := types.IDFromString(path.Base(r.URL.Path))
		if err != nil || !strings.HasPrefix(r.URL.Path, rafthttp.RaftStreamPrefix) {
			next.ServeHTTP(w, r)
			return
		}

		// The request's context does not tell when the stream ends: etcd's read timeout cancels it early.
		open, end := context.WithCancel(context.Background())
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer end()
		watcher.Go(func() {
			for env.AwaitTick(open, env.Real(), removalCheckInterval) == nil {
				// Once is not enough, because etcd sets a new deadline before each write.
				if isRemoved(uint64(member)) {
					_ = http.NewResponseController(w).SetWriteDeadline(time.Now()) // fails only if the connection is closed
				}
			}
		})
		next.ServeHTTP(w, r)
	})
}
