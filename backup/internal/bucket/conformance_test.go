package bucket

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/s3test"
)

// oddPrefix has the characters on which signatures and listings go wrong.
const oddPrefix = "night shift/a+b=c&d%20/größe 日本(1)*#"

func TestDirectoryConforms(t *testing.T) {
	conform(t, func(t *testing.T) Bucket { return open(t, filepath.Join(t.TempDir(), "not", "yet")) })
}

func TestDirectoryWithoutHardLinksConforms(t *testing.T) {
	conform(t, func(t *testing.T) Bucket {
		b := open(t, t.TempDir())
		b.(*directory).link = func(_, _ string) error { return errors.ErrUnsupported }
		return b
	})
}

func TestS3Conforms(t *testing.T) {
	conform(t, func(t *testing.T) Bucket {
		startS3(t)
		return open(t, "s3://"+s3test.Bucket)
	})
}

func TestS3ConformsUnderFaults(t *testing.T) {
	conform(t, func(t *testing.T) Bucket {
		s := startS3(t)
		next := s3test.Every(1, s3test.SlowDown, s3test.Reset, s3test.CutShort, s3test.LoseResponse,
			s3test.Reject(500, "InternalError"), s3test.Reject(400, "RequestTimeout"), s3test.Reject(429, ""))
		var attempts sync.Map // of each request, so that bad luck cannot exhaust them
		s.Inject(func(r *http.Request) s3test.Fault {
			r.URL.RawQuery += "&max-keys=2"
			count, _ := attempts.LoadOrStore(r.Method+r.RequestURI+r.Header.Get("Content-MD5"), new(atomic.Int64))
			if n := count.(*atomic.Int64).Add(1); n%3 != 0 && n < maxAttempts {
				return next(r)
			}
			return nil
		})
		return open(t, s.URL+"/"+oddPrefix)
	})
}

// conform checks the promises of Bucket. empty returns a new, empty bucket.
func conform(t *testing.T, empty func(*testing.T) Bucket) {
	for name, check := range map[string]func(*testing.T, Bucket){
		"put and get": checkPutAndGet, "create": checkCreate, "racing creates": checkRacingCreates, "list": checkList,
		"delete": checkDelete, "concurrent calls": checkConcurrentCalls, "names": checkNames, "cancel": checkCancel,
	} {
		t.Run(name, func(t *testing.T) { check(t, empty(t)) })
	}
}

func put(t *testing.T, b Bucket, names ...string) {
	t.Helper()
	for _, name := range names {
		require.NoError(t, b.Put(t.Context(), name, []byte(name)))
	}
}

func requireObject(t *testing.T, b Bucket, name string, want []byte) {
	t.Helper()
	got, err := b.Get(t.Context(), name, int64(len(want)))
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got), "%s has other bytes", name)
}

// listing returns the names of the objects, and then those of the directories with a slash.
func listing(t *testing.T, b Bucket, dir string) (names []string) {
	t.Helper()
	objects, dirs, err := b.List(t.Context(), dir)
	require.NoError(t, err)
	for _, o := range objects {
		names = append(names, o.Name)
	}
	for _, d := range dirs {
		names = append(names, d+"/")
	}
	return names
}

func checkPutAndGet(t *testing.T, b Bucket) {
	_, err := b.Get(t.Context(), "a/b", 10)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.ErrorContains(t, err, "a/b in "+b.String())
	for _, size := range []int{expectContinueBytes + 1, 0, 1} {
		data := make([]byte, size)
		rand.Read(data)
		require.NoError(t, b.Put(t.Context(), "a/b", data))
		requireObject(t, b, "a/b", data)
		if size > 0 {
			_, err = b.Get(t.Context(), "a/b", int64(size-1))
			require.ErrorIs(t, err, ErrTooLarge)
		}
	}
}

func checkCreate(t *testing.T, b Bucket) {
	for _, name := range []string{"a/1", "a/2", "a/3", "a/4"} {
		require.NoError(t, b.Create(t.Context(), name, []byte("first")))
	}
	require.NoError(t, b.Create(t.Context(), "a/1", []byte("first")))
	for _, other := range []string{"", "other", "first and more"} {
		require.ErrorIs(t, b.Create(t.Context(), "a/1", []byte(other)), fs.ErrExist)
	}
	requireObject(t, b, "a/1", []byte("first"))
}

func checkRacingCreates(t *testing.T, b Bucket) {
	require.Empty(t, listing(t, b, ""))
	var writers sync.WaitGroup
	winners := make(chan []byte, 6)
	for i := range cap(winners) {
		writers.Go(func() {
			if err := b.Create(t.Context(), "a/m", []byte{byte(i)}); err == nil {
				winners <- []byte{byte(i)}
			} else {
				assert.ErrorIs(t, err, fs.ErrExist)
			}
		})
	}
	writers.Wait()
	require.Len(t, winners, 1)
	requireObject(t, b, "a/m", <-winners)
}

func checkList(t *testing.T, b Bucket) {
	require.Empty(t, listing(t, b, ""))
	put(t, b, "z", "a/3", "a/1", "a/x y+ü", "a/2", "a/deep/er", "a-b/1", "ab/1", "b")
	require.Equal(t, []string{"b", "z", "a/", "a-b/", "ab/"}, listing(t, b, ""))
	require.Equal(t, []string{"1", "2", "3", "x y+ü", "deep/"}, listing(t, b, "a"))
	require.Empty(t, listing(t, b, "missing"))
	objects, _, err := b.List(t.Context(), "a/deep")
	require.NoError(t, err)
	require.EqualValues(t, len("a/deep/er"), objects[0].Size)
	require.WithinDuration(t, time.Now(), objects[0].Modified, time.Minute)
}

func checkDelete(t *testing.T, b Bucket) {
	require.NoError(t, b.Delete(t.Context(), "a/1"))
	put(t, b, "a/1", "a/deep/2", "b/1")
	require.NoError(t, b.Delete(t.Context(), "a/1"))
	require.NoError(t, b.Delete(t.Context(), "a/1"))
	require.Equal(t, []string{"deep/"}, listing(t, b, "a"))
	require.NoError(t, b.Delete(t.Context(), "a/deep/2"))
	require.Empty(t, listing(t, b, "a/deep"))
	require.Equal(t, []string{"1"}, listing(t, b, "b"))
}

// A directory that one call empties and removes is created again by the next.
func checkConcurrentCalls(t *testing.T, b Bucket) {
	require.Empty(t, listing(t, b, ""))
	var callers sync.WaitGroup
	for i := range 4 {
		callers.Go(func() {
			name := fmt.Sprint("a/", i)
			for range 3 {
				assert.NoError(t, b.Put(t.Context(), name, []byte(name)))
				got, err := b.Get(t.Context(), name, 10)
				assert.NoError(t, err)
				assert.Equal(t, name, string(got))
				assert.NoError(t, b.Delete(t.Context(), name))
			}
		})
	}
	callers.Wait()
	require.Empty(t, listing(t, b, "a"))
}

// everyCall returns the errors of all calls for a name.
func everyCall(ctx context.Context, b Bucket, name string) []error {
	_, get := b.Get(ctx, name, 10)
	_, _, list := b.List(ctx, name)
	return []error{get, list, b.Put(ctx, name, nil), b.Create(ctx, name, nil), b.Delete(ctx, name)}
}

func checkNames(t *testing.T, b Bucket) {
	for _, name := range []string{".", "../a", "a/../../b", "/a", "a/", "a//b", `..\a`, tempPrefix + "1"} {
		for _, err := range everyCall(t.Context(), b, name) {
			require.ErrorContains(t, err, "not a valid name", name)
		}
	}
}

func checkCancel(t *testing.T, b Bucket) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, err := range everyCall(ctx, b, "a") {
		require.ErrorIs(t, err, context.Canceled)
	}
	require.Empty(t, listing(t, b, ""))
}
