package gateway

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
)

var (
	nginxProgram   = flag.String("nginx", "", "test the files in deploy/nginx with this program")
	haproxyProgram = flag.String("haproxy", "", "test the files in deploy/haproxy with this program")
)

// streamModule is where Debian has the module. Other builds of nginx include it.
const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so"

// proxyFile is a configuration in the directory deploy.
type proxyFile struct {
	path    string
	program *string

	tls, grpc  bool // what the tests send through it
	perRequest bool // it balances requests, and not connections
}

var (
	nginxHTTP   = proxyFile{path: "nginx/http.conf", program: nginxProgram, perRequest: true}
	nginxHTTPS  = proxyFile{path: "nginx/https.conf", program: nginxProgram, tls: true, grpc: true, perRequest: true}
	nginxStream = proxyFile{path: "nginx/stream.conf", program: nginxProgram, tls: true, grpc: true}

	haproxyHTTPS = proxyFile{path: "haproxy/https.cfg", program: haproxyProgram, tls: true, grpc: true}
	haproxyTCP   = proxyFile{path: "haproxy/tcp.cfg", program: haproxyProgram, tls: true, grpc: true}

	proxyFiles = []proxyFile{nginxHTTP, nginxHTTPS, nginxStream, haproxyHTTPS, haproxyTCP}
)

func (f proxyFile) url(addr string) string {
	if f.tls {
		return "https://" + addr
	}
	return "http://" + addr
}

// withEachProxyFile runs a test for the files whose program a flag has named.
func withEachProxyFile(t *testing.T, test func(*testing.T, proxyFile)) {
	if *nginxProgram == "" && *haproxyProgram == "" {
		t.Skip("make campaign NAME=nginx and make campaign NAME=haproxy run it")
	}
	t.Parallel()

	for _, file := range proxyFiles {
		if *file.program != "" {
			t.Run(file.path, func(t *testing.T) {
				t.Parallel()
				test(t, file)
			})
		}
	}
}

func needNginx(t *testing.T) {
	if *nginxProgram == "" {
		t.Skip("make campaign NAME=nginx runs it")
	}
	t.Parallel()
}

// start is like startForPair, for a cluster with two gateways whose other site is down.
func (f proxyFile) start(t *testing.T, certs, first, second string) (addr, dir string) {
	return f.startForPair(t, certs, [4]string{first, second, refusingAddr(t), refusingAddr(t)})
}

// startForPair runs the file in front of two gateways of each site, and returns its address and the
// directory of its logs. It changes only the addresses and the paths. certs is the folder of a
// certificate for 127.0.0.1, or empty if the file needs none.
func (f proxyFile) startForPair(t *testing.T, certs string, gateways [4]string) (addr, dir string) {
	addr, dir = unusedAddr(t), t.TempDir()
	shipped, err := os.ReadFile("../../deploy/" + f.path)
	require.NoError(t, err)

	text := strings.NewReplacer(
		"10.0.0.6:8379", gateways[2], "10.0.0.7:8379", gateways[3],
		"/var/log/nginx", dir, "/var/lib/nginx", dir, "/etc/nginx/flotilla", certs,
		"/etc/haproxy/flotilla/ca.pem", certs+"/ca.pem", "/etc/haproxy/flotilla", dir,
	).Replace(string(shipped))
	for example, own := range map[string]string{"10.0.0.1:8379": gateways[0], "10.0.0.2:8379": gateways[1], "127.0.0.1:8380": addr} {
		require.Contains(t, text, example)
		text = strings.ReplaceAll(text, example, own)
	}
	require.NotContains(t, text, "10.0.0.", "the file has an address that the test does not replace")

	var args []string
	checkFlag, config := "-t", filepath.Join(dir, "proxy.conf")
	if f.program == nginxProgram {
		text, args = f.nginxConfig(text), []string{"-p", dir, "-e", "stderr", "-c", config}
	} else {
		joinCertificate(t, certs, dir)
		text = "global\n    maxconn 1000\n    nbthread 1\n" + text
		checkFlag, args = "-c", []string{"-db", "-dW", "-f", config} // -dW rejects a file with warnings
	}
	require.NoError(t, os.WriteFile(config, []byte(text), 0o600))

	output, err := exec.Command(*f.program, append(args, checkFlag)...).CombinedOutput()
	require.NoError(t, err, "%s", output)

	cmd := exec.CommandContext(t.Context(), *f.program, args...)
	cmd.Stderr = os.Stderr
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	wait.NoError(t, "the proxy listens", func() error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return addr, dir
}

// nginxConfig returns a whole nginx.conf around the text of the file.
func (f proxyFile) nginxConfig(text string) string {
	head := "daemon off; master_process off; pid nginx.pid; error_log error.log; events {}"
	if f == nginxStream {
		if build, _ := exec.Command(*f.program, "-V").CombinedOutput(); strings.Contains(string(build), "--with-stream=dynamic") {
			head = "load_module " + streamModule + "; " + head
		}
		return fmt.Sprintf("%s\nstream {\n%s}\n", head, text)
	}

	text += "access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		text += kind + "_temp_path temp;\n"
	}
	return fmt.Sprintf("%s\nhttp {\n%s}\n", head, text)
}

// joinCertificate writes a certificate and its key into one file, as HAProxy wants them.
func joinCertificate(t *testing.T, from, to string) {
	cert, err := os.ReadFile(filepath.Join(from, "cert.pem"))
	require.NoError(t, err)
	key, err := os.ReadFile(filepath.Join(from, "key.pem"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(to, "cert-and-key.pem"), slices.Concat(cert, key), 0o600))
}

// nginx is a running nginx without TLS of its own. Of testGateway, it has only the HTTP client.
type nginx struct {
	*testGateway
	addr, dir string
}

func startNginx(t *testing.T, file proxyFile, first, second string) *nginx {
	addr, dir := file.start(t, "", first, second)
	return &nginx{&testGateway{t: t, url: "http://" + addr, web: network.HTTPClient(nil)}, addr, dir}
}

// refusingAddr returns an address that refuses connections. It is the near end of a connection, so
// no other test is given its port.
func refusingAddr(t *testing.T) string {
	conn, _ := sendText(t, silentScheduler(t), "")
	return conn.LocalAddr().String()
}

func unusedAddr(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}
