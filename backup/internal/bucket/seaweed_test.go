package bucket

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

var weed = flag.String("weed", "", "path of SeaweedFS's program weed")

// TestSeaweedFS runs the suite against a service that checks signatures.
func TestSeaweedFS(t *testing.T) {
	if *weed == "" {
		t.Skip("needs -weed; make campaign NAME=s3 sets it")
	}
	startS3(t) // for its environment
	t.Setenv("AWS_ENDPOINT_URL", startSeaweed(t))
	top := open(t, "s3://"+s3test.Bucket).(*s3)
	client, err := top.newClient()
	require.NoError(t, err)
	wait.Passes(t, func(c *assert.CollectT) {
		_ = new(call).run(t.Context(), func(ctx context.Context) error {
			return client.MakeBucket(ctx, top.bucket, minio.MakeBucketOptions{})
		})
		assert.NoError(c, top.Put(t.Context(), "ready", []byte("yes")))
	})

	empty := func(t *testing.T) Bucket { return open(t, "s3://"+s3test.Bucket+"/"+oddPrefix+"/"+rand.Text()) }
	conform(t, empty)

	t.Run("the largest object", func(t *testing.T) {
		b, data := empty(t), make([]byte, 32<<20)
		rand.Read(data)
		require.NoError(t, b.Create(t.Context(), "a", data))
		requireObject(t, b, "a", data)
	})
	t.Run("two pages", func(t *testing.T) {
		b := empty(t)
		var names []string
		for i := range 1005 {
			names = append(names, fmt.Sprintf("%04d +ü", i))
		}
		put(t, b, names...)
		require.Equal(t, names, listing(t, b, ""))
	})
	t.Run("errors", func(t *testing.T) {
		_, _, err := open(t, "s3://other").List(t.Context(), "")
		requireProblem(t, err, errcode.NotFound, "create the bucket")
		t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong-secret-")
		for _, err := range append(everyCall(t.Context(), empty(t), "a"), empty(t).Put(t.Context(), "a", make([]byte, 32<<20))) {
			requireProblem(t, err, errcode.PermissionDenied, "the secret key is wrong")
		}
		t.Setenv("AWS_ACCESS_KEY_ID", "unknown")
		requireProblem(t, empty(t).Put(t.Context(), "a", nil), errcode.PermissionDenied, "does not know the access key")
	})
}

// startSeaweed starts SeaweedFS on the loopback interface, and returns its endpoint.
func startSeaweed(t *testing.T) string {
	dir := t.TempDir()
	identities := writeFile(t, fmt.Sprintf(`{"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": %q, "secretKey": %q}]}]}`, s3test.AccessKey, s3test.SecretKey))
	args := []string{
		"-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=64", "-volume.max=100", "-s3", "-s3.config=" + identities, "-s3.port.iceberg=0",
		"-filer.localSocket=" + filepath.Join(dir, "filer.sock"), "-s3.localSocket=" + filepath.Join(dir, "s3.sock"),
	}
	var listeners []net.Listener // open together, so that their ports differ
	for _, name := range []string{
		"s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc",
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		listeners, args = append(listeners, l), append(args, fmt.Sprintf("-%s=%d", name, l.Addr().(*net.TCPAddr).Port))
	}
	for _, l := range listeners {
		require.NoError(t, l.Close())
	}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), *weed, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // the context has killed it
		_ = log.Close()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the end of SeaweedFS's log:\n%s", text[max(0, len(text)-2000):])
		}
	})
	return "http://" + listeners[0].Addr().String()
}
