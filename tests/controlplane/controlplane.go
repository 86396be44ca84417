// Package controlplane runs Kubernetes's API server and controller manager from PATH, on loopback.
// There are no nodes, so pods stay pending.
package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/tests/process"
)

// A Plane is the address and the files of an API server. One certificate serves the server, the
// controllers and the test.
type Plane struct {
	host, port string
	dir        string
	files      security.TLS
	web        *http.Client
}

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: %q}}]
users: [{name: test, user: {client-certificate: %q, client-key: %q}}]
`

// New writes the files for an address of 127.0.0.1. It starts nothing.
func New(t *testing.T, address string) *Plane {
	dir := t.TempDir()
	files := securitytest.New(t).Write(t, dir, "kubernetes", -time.Hour, 24*time.Hour, "127.0.0.1")

	p, err := NewIn(dir, address, files)
	require.NoError(t, err)
	return p
}

// NewIn is like [New] for a program that is not a test. The directory must exist, and the
// certificate must be valid for both a server and a client.
func NewIn(dir, address string, files security.TLS) (_ *Plane, err error) {
	p := &Plane{dir: dir, files: files}
	if p.host, p.port, err = net.SplitHostPort(address); err != nil {
		return nil, err
	}
	if p.web, err = files.HTTPClient(slog.New(slog.DiscardHandler)); err != nil {
		return nil, err
	}

	config := fmt.Appendf(nil, kubeconfig, address, files.CAPath, files.CertPath, files.KeyPath)
	return p, os.WriteFile(p.Kubeconfig(), config, 0o600)
}

// Kubeconfig returns the path of the file with which programs reach the API server.
func (p *Plane) Kubeconfig() string { return filepath.Join(p.dir, "kubeconfig") }

func (p *Plane) url() string { return "https://" + net.JoinHostPort(p.host, p.port) }

// Server returns the command of the API server. The flags must name its storage.
func (p *Plane) Server(name, logs string, flags ...string) process.Command {
	return process.Command{Name: name, Dir: logs, Path: "kube-apiserver", Args: append([]string{
		"--bind-address=" + p.host, "--advertise-address=" + p.host, "--secure-port=" + p.port,
		"--endpoint-reconciler-type=none", // it rejects loopback
		"--service-cluster-ip-range=192.0.2.0/24", "--cert-dir=" + p.dir,
		"--tls-cert-file=" + p.files.CertPath, "--tls-private-key-file=" + p.files.KeyPath,
		"--client-ca-file=" + p.files.CAPath, "--service-account-issuer=" + p.url(),
		"--service-account-key-file=" + p.files.CertPath, "--service-account-signing-key-file=" + p.files.KeyPath,
	}, flags...)}
}

// Controllers returns the command of the controllers that deployments and namespaces need.
func (p *Plane) Controllers(name, logs string, flags ...string) process.Command {
	return process.Command{Name: name, Dir: logs, Path: "kube-controller-manager", Args: append([]string{
		"--kubeconfig=" + p.Kubeconfig(), "--secure-port=0",
		"--controllers=deployment,replicaset,namespace,serviceaccount,garbagecollector",
	}, flags...)}
}

// Send sends a request in JSON. A patch that is an array is a JSON patch, and any other a merge patch.
func (p *Plane) Send(ctx context.Context, method, path, body string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, p.url()+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}

	kind := "application/json"
	if method == http.MethodPatch {
		kind = "application/merge-patch+json"
		if strings.HasPrefix(body, "[") {
			kind = "application/json-patch+json"
		}
	}
	request.Header.Set("Content-Type", kind)
	return p.web.Do(request)
}
