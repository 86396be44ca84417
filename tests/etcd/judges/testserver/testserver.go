// Package testserver takes the place of k8s.io/apiserver/pkg/storage/etcd3/testserver. Instead of
// starting an etcd, it asks the test in the parent directory for a keyspace with three gateways.
//
// It is a separate module, because Kubernetes needs other versions of the product's dependencies.
package testserver

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	recorders "k8s.io/apiserver/pkg/storage/testing"
)

// RunEtcd returns a client of an empty keyspace, which sends its requests to the gateways in turn.
// Of the configuration, it uses only the interval of progress notifications.
func RunEtcd(t testing.TB, configure ...func(*embed.Config)) *kubernetes.Client {
	form := url.Values{"test": {t.Name()}}
	var config embed.Config
	for _, f := range configure {
		f(&config)
		form.Set("progress", config.WatchProgressNotifyInterval.String())
	}

	k := &keyspace{t: t}
	require.NoError(t, call("/open", form, k))
	t.Cleanup(func() { assert.NoError(t, call("/close/"+k.Name, nil, nil)) })

	files := transport.TLSInfo{TrustedCAFile: k.Dir + "/ca.pem", CertFile: k.Dir + "/cert.pem", KeyFile: k.Dir + "/key.pem"}
	secure, err := files.ClientConfig()
	require.NoError(t, err)

	c, err := kubernetes.New(clientv3.Config{
		Context:     context.WithValue(context.Background(), tlsKey{}, secure),
		TLS:         secure,
		Endpoints:   k.Endpoints,
		Logger:      zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(k.intercept)},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() }) // the test may have closed it

	// The tests count their reads with these.
	lists := recorders.NewKubernetesRecorder(c.Kubernetes)
	c.Kubernetes, c.KV = lists, recorders.NewKVRecorder(c.KV, lists)
	return c
}

// tlsKey finds the configuration of TLS in the context of a client.
type tlsKey struct{}

// AnotherClient returns a client of the same keyspace, whose reads the tests do not count.
func AnotherClient(t testing.TB, of *kubernetes.Client) *clientv3.Client {
	secure := of.Ctx().Value(tlsKey{}).(*tls.Config)
	c, err := clientv3.New(clientv3.Config{Endpoints: of.Endpoints(), TLS: secure, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, c.Close()) })
	return c
}

type keyspace struct {
	Name      string
	Dir       string // the client folder
	Endpoints []string
	FaultAt   int64 // the number of the transaction before which to ask for a fault, or 0

	t            testing.TB
	transactions atomic.Int64
	inFlight     sync.RWMutex
}

// intercept starts the fault while no request is in flight. It neither repeats a request nor hides
// an error.
func (k *keyspace) intercept(ctx context.Context, method string, request, response any,
	conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if _, ok := request.(*pb.TxnRequest); ok && k.transactions.Add(1) == k.FaultAt {
		var fault string
		k.inFlight.Lock()
		assert.NoError(k.t, call("/fault/"+k.Name, url.Values{"test": {k.t.Name()}}, &fault))
		k.inFlight.Unlock()
		k.t.Logf("fault in %s before transaction %d: %s", k.Name, k.FaultAt, fault)
	}

	k.inFlight.RLock()
	defer k.inFlight.RUnlock()

	return invoke(ctx, method, request, response, conn, options...)
}

// call sends a request to the test that owns the cluster.
func call(path string, form url.Values, result any) error {
	response, err := http.PostForm(os.Getenv("FLOTILLA_PROVIDER")+path, form)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(response.Body)
		return fmt.Errorf("POST %s: %s: %s", path, response.Status, reason)
	}
	return json.NewDecoder(response.Body).Decode(&result)
}
