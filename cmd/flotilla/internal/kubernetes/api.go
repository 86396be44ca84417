package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/network"
)

const (
	accountDir     = "/var/run/secrets/kubernetes.io/serviceaccount"
	requestTimeout = 30 * time.Second
)

// apiServer calls Kubernetes with the service account of the pod.
type apiServer struct {
	url, namespace string
	tokenPath      string
	client         *http.Client
}

// rejection is a response of the API server that reports a failure.
type rejection struct {
	status  int
	Message string
}

func (r *rejection) Error() string {
	return fmt.Sprintf("Kubernetes responded with status %d: %s", r.status, r.Message)
}

// isForbidden reports whether the service account lacks a permission.
func isForbidden(err error) bool {
	r, is := errors.AsType[*rejection](err)
	return is && r.status == http.StatusForbidden
}

func connect() (*apiServer, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	namespace, namespaceErr := os.ReadFile(filepath.Join(accountDir, "namespace"))
	authority, authorityErr := os.ReadFile(filepath.Join(accountDir, "ca.crt"))
	if host == "" || port == "" {
		return nil, command.NotMet("this command runs only in a pod of the Helm chart: see docs/run/kubernetes.md")
	}
	if err := cmp.Or(namespaceErr, authorityErr); err != nil {
		return nil, fmt.Errorf("the pod has no service account: %w", err)
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s/ca.crt has no certificate", accountDir)
	}
	return &apiServer{
		url: "https://" + net.JoinHostPort(host, port), namespace: string(bytes.TrimSpace(namespace)),
		tokenPath: filepath.Join(accountDir, "token"),
		client:    network.HTTPClient(&tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}),
	}, nil
}

// call sends a request for a resource of the namespace. group is the beginning of its path.
func (a *apiServer) call(ctx context.Context, method, group, resource string, body, result any) error {
	token, err := os.ReadFile(a.tokenPath) // the kubelet replaces it before it expires
	if err != nil {
		return err
	}

	var text bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, a.url+group+"/namespaces/"+a.namespace+"/"+resource, &text)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+string(bytes.TrimSpace(token)))
	req.Header.Set("Content-Type", "application/json")

	resp, err := a.client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read

	if resp.StatusCode >= http.StatusMultipleChoices {
		r := &rejection{status: resp.StatusCode}
		_ = json.NewDecoder(resp.Body).Decode(r) // a proxy's page has no message, and the status serves
		return r
	}
	return json.NewDecoder(resp.Body).Decode(result)
}

func (a *apiServer) statefulSet(ctx context.Context, name string) (set statefulSet, _ error) {
	err := a.call(ctx, http.MethodGet, "/apis/apps/v1", "statefulsets/"+name, nil, &set)
	return set, err
}

// pods returns all pods of the chart.
func (a *apiServer) pods(ctx context.Context) ([]pod, error) {
	var list struct{ Items []pod }
	query := url.Values{"labelSelector": {chartSelector}}
	err := a.call(ctx, http.MethodGet, "/api/v1", "pods?"+query.Encode(), nil, &list)
	return list.Items, err
}

// deletePod fails if the pod has changed since it was read, so that it cannot hit a successor, or a
// process that has started since.
func (a *apiServer) deletePod(ctx context.Context, p pod) error {
	unchanged := map[string]string{"uid": p.Metadata.UID, "resourceVersion": p.Metadata.ResourceVersion}
	options := map[string]any{"preconditions": unchanged}
	return a.call(ctx, http.MethodDelete, "/api/v1", "pods/"+p.Metadata.Name, options, new(json.RawMessage))
}

// claims returns the names of the namespace's volume claims.
func (a *apiServer) claims(ctx context.Context) (names []string, _ error) {
	var list struct{ Items []struct{ Metadata metadata } }
	err := a.call(ctx, http.MethodGet, "/api/v1", "persistentvolumeclaims", nil, &list)
	for _, claim := range list.Items {
		names = append(names, claim.Metadata.Name)
	}
	return names, err
}

// deleteJobs deletes the chart's Jobs with the given roles. Their pods follow in the background.
func (a *apiServer) deleteJobs(ctx context.Context, roles ...string) error {
	query := url.Values{"labelSelector": {fmt.Sprintf("%s,%s in (%s)", chartSelector, componentLabel, strings.Join(roles, ","))}}
	options := map[string]string{"propagationPolicy": "Background"} // by default the pods would stay
	return a.call(ctx, http.MethodDelete, "/apis/batch/v1", "jobs?"+query.Encode(), options, new(json.RawMessage))
}
