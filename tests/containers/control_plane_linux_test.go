package containers

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/stretchr/testify/require"
)

const (
	apiPort    = "6443"
	kubeconfig = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
`
)

// controlPlane is a real etcd, API server, controller manager and scheduler of pods, in the test's own network.
type controlPlane struct {
	*site
	url, token string
	authority  string // the path of its certificate
	web        *http.Client
}

func startControlPlane(s *site) *controlPlane {
	dir, ip := s.mkdir(s.dir, "control-plane"), nameServer.ip().String()
	out, err := exec.Command(os.Getenv("FLOTILLA_BIN"), "cert", "init", "--dir", dir+"/certs", "--hosts", ip).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	cert, key := dir+"/certs/store/cert.pem", dir+"/certs/store/key.pem"

	p := &controlPlane{site: s, url: "https://" + ip + ":" + apiPort, token: rand.Text(), authority: dir + "/certs/store/ca.pem"}
	p.web = &http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.readRoots(p.authority)}}}
	direct := s.write(dir+"/kubeconfig", fmt.Sprintf(kubeconfig, p.url, p.authority, p.token), 0o600)
	s.write(p.kubeconfig(), fmt.Sprintf(kubeconfig, p.startVersionProxy(cert, key), p.authority, p.token), 0o600)

	p.startProgram("etcd", "--data-dir="+dir+"/etcd", "--unsafe-no-fsync")
	p.startProgram("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
		"--bind-address="+ip, "--advertise-address="+ip, "--secure-port="+apiPort, "--service-cluster-ip-range=198.51.100.0/24",
		"--tls-cert-file="+cert, "--tls-private-key-file="+key, "--cert-dir="+dir,
		"--disable-admission-plugins=TaintNodesByCondition", // no kubelet reports a node as ready
		"--authorization-mode=RBAC", "--token-auth-file="+s.write(dir+"/tokens", p.token+",test,test,system:masters\n", 0o600),
		"--service-account-issuer="+p.url, "--service-account-key-file="+cert, "--service-account-signing-key-file="+key)
	s.await("the API server", func() error {
		_, err := p.send(http.MethodGet, "/readyz", nil, nil)
		return err
	})
	p.startProgram("kube-controller-manager", "--kubeconfig="+direct, "--secure-port=0", "--leader-elect=false",
		"--root-ca-file="+p.authority,
		"--controllers=statefulset,deployment,replicaset,job,cronjob,disruption,serviceaccount,root-ca-cert-publisher,garbagecollector,"+
			"pvc-protection,persistentvolume-binder")
	p.startProgram("kube-scheduler", "--kubeconfig="+direct, "--secure-port=0", "--leader-elect=false")
	s.logf("the control plane runs")
	return p
}

// startVersionProxy returns a URL of the API server at which its version is 1.35. The chart's default
// placement needs that version, and conda-forge has only 1.34. The difference that matters is that
// 1.35 tells a pod its zone, which the test's kubelet does instead.
func (p *controlPlane) startVersionProxy(cert, key string) string {
	target, err := url.Parse(p.url)
	require.NoError(p.t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, proxy.ErrorLog = p.web.Transport, log.New(io.Discard, "", 0) // clients cancel their watches

	routes := http.NewServeMux()
	routes.Handle("/", proxy)
	routes.HandleFunc("/version", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"major": "1", "minor": "35", "gitVersion": "v1.35.0"}`)
	})

	port, err := net.Listen("tcp", net.JoinHostPort(target.Hostname(), "0"))
	require.NoError(p.t, err)
	go func() { _ = http.ServeTLS(port, routes, cert, key) }() // until the process ends
	return "https://" + port.Addr().String()
}

func (s *site) readRoots(path string) *x509.CertPool {
	roots := x509.NewCertPool()
	require.True(s.t, roots.AppendCertsFromPEM([]byte(readFile(s.t, path))))
	return roots
}

func (p *controlPlane) kubeconfig() string { return filepath.Join(p.dir, ".kube/config") }

func (p *controlPlane) startProgram(name string, args ...string) {
	log, err := os.Create(filepath.Join(p.dir, name+".log"))
	require.NoError(p.t, err)
	defer log.Close()

	c := exec.Command(name, args...)
	c.Stdout, c.Stderr = log, log
	require.NoError(p.t, c.Start())
	p.t.Cleanup(func() {
		_ = c.Process.Kill() // it may have exited
		_ = c.Wait()
		if text := readFile(p.t, log.Name()); p.t.Failed() {
			p.t.Logf("the end of the log of %s:\n%s", name, text[max(0, len(text)-1500):])
		}
	})
}

// send calls the API server as its administrator. body and result may be nil.
func (p *controlPlane) send(method, path string, body, result any) (status int, _ error) {
	var text bytes.Buffer
	if body != nil {
		require.NoError(p.t, json.NewEncoder(&text).Encode(body))
	}
	req, err := http.NewRequest(method, p.url+path, &text)
	require.NoError(p.t, err)
	req.Header.Set("Authorization", "Bearer "+p.token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}

	resp, err := p.web.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(resp.Body)
	switch {
	case resp.StatusCode >= http.StatusMultipleChoices:
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, response)
	case err == nil && result != nil:
		err = json.Unmarshal(response, result)
	}
	return resp.StatusCode, err
}

// call is like send, and reports whether the object exists. A conflict means that it has been replaced.
func (p *controlPlane) call(method, path string, body, result any) (exists bool) {
	p.t.Helper()
	status, err := p.send(method, path, body, result)
	if status == http.StatusNotFound || status == http.StatusConflict {
		return false
	}
	require.NoError(p.t, err)
	return true
}
