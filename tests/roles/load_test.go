package roles

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/rig"
)

// load writes new keys. All writers but the first share one client; the first dials for each key.
type load struct {
	c       *cluster
	kv      *client.Client
	files   sync.Mutex // a new client needs a certificate and key that match
	written [3]atomic.Int64
	stopped atomic.Bool
	writers sync.WaitGroup
}

func startLoad(c *cluster) *load {
	l := &load{c: c}
	var err error
	l.kv, err = c.dial(c.context())
	require.NoError(c.t, err)
	for w := range l.written {
		l.writers.Go(func() {
			for !l.stopped.Load() && assert.NoError(c.t, l.write(w), "writer %d", w) {
				if l.written[w].Add(1); !long() {
					time.Sleep(20 * time.Millisecond) //sleep: paces the load
				}
			}
		})
	}
	c.t.Cleanup(func() { l.stop(); l.kv.Close() })
	return l
}

func (l *load) write(w int) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), wait.Deadline)
	defer cancel()
	kv := l.kv
	if w == 0 {
		l.files.Lock()
		kv, err = l.c.dial(ctx)
		l.files.Unlock()
		if err != nil {
			return err
		}
		defer kv.Close()
	}
	return put(ctx, kv, fmt.Sprintf("key/%d/%d", w, l.written[w].Load()))
}

// renewClient renews the certificates that no server uses.
func (l *load) renewClient() {
	l.files.Lock()
	defer l.files.Unlock()
	require.NoError(l.c.t, l.c.Certs.Renew([]string{"client", "admin", "store"}, rig.CertificateLife))
}

// awaitProgress returns when every writer has begun and ended a write.
func (l *load) awaitProgress() {
	for w := range l.written {
		goal := l.written[w].Load() + 2
		wait.Until(l.c.t, "a writer makes progress", func() bool { return l.written[w].Load() >= goal || l.c.t.Failed() })
	}
	require.False(l.c.t, l.c.t.Failed())
}

func (l *load) stop() {
	l.stopped.Store(true)
	l.writers.Wait()
}

// verify stops the writers, and finds every key that they wrote.
func (l *load) verify() {
	l.stop()
	for w := range l.written {
		require.EqualValues(l.c.t, l.written[w].Load(), keys(l.c.t, l.kv, fmt.Sprintf("key/%d/", w), fmt.Sprintf("key/%d0", w)))
	}
	l.c.t.Logf("%d writes on new connections and %d on old ones, without an error", l.written[0].Load(), l.written[1].Load()+l.written[2].Load())
}
