//go:build linux

package standby

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// startProxy runs our file for HAProxy in front of the etcd ports of both sites, and returns what
// Kubernetes needs to use it. It changes only the file's addresses and paths.
func (p *pair) startProxy() *process.App {
	read := func(path string) []byte {
		data, err := os.ReadFile(path)
		require.NoError(p.t, err)
		return data
	}

	app := p.source.etcdApp()
	joined := slices.Concat(read(app.Certificate.CertPath), read(app.Certificate.KeyPath))
	require.NoError(p.t, os.WriteFile(filepath.Join(p.dir, "cert-and-key.pem"), joined, 0o600))

	offset, err := process.FreeOffset(0)
	require.NoError(p.t, err)
	port := process.GatewayPort + offset
	app.Endpoints = []string{fmt.Sprint("https://localhost:", port)} // every gateway's certificate has this name

	text := string(read("../../deploy/haproxy/tcp.cfg"))
	for example, own := range map[string]string{
		"/etc/haproxy/flotilla/ca.pem":           app.Certificate.CAPath,
		"/etc/haproxy/flotilla/cert-and-key.pem": filepath.Join(p.dir, "cert-and-key.pem"),
		"127.0.0.1:8380":                         process.Loopback(port),

		"10.0.0.1:8379": p.source.etcdAddress(0), "10.0.0.2:8379": p.source.etcdAddress(1),
		"10.0.0.6:8379": p.standby.etcdAddress(0), "10.0.0.7:8379": p.standby.etcdAddress(1),
	} {
		require.Contains(p.t, text, example)
		text = strings.ReplaceAll(text, example, own)
	}

	config := filepath.Join(p.dir, "haproxy.cfg")
	require.NoError(p.t, os.WriteFile(config, []byte("global\n    maxconn 1000\n    nbthread 1\n"+text), 0o600))
	p.source.start(process.Command{Name: "haproxy", Dir: p.source.dir, Path: "haproxy", Args: []string{"-db", "-f", config}})
	return app
}
