package webconsole

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// tab is a browser with its cookies.
type tab struct {
	t      *testing.T
	client *http.Client
	link   string
	base   string // of the session, after open
}

func newTab(t *testing.T, link string) *tab {
	client := network.HTTPClient(nil)
	client.Jar, _ = cookiejar.New(nil)
	client.Timeout = time.Minute
	t.Cleanup(client.CloseIdleConnections)
	return &tab{t: t, client: client, link: link}
}

// start serves a console until the test ends, and returns a tab that has not opened it yet.
func start(t *testing.T, p *proxy) *tab {
	l, err := listen("127.0.0.1:0")
	require.NoError(t, err)
	s, served := newSession(), make(chan error, 1)
	go func() { served <- serve(t.Context(), l, s, p) }()
	t.Cleanup(func() { require.NoError(t, <-served) })
	return newTab(t, "http://"+l.Addr().String()+s.link())
}

func (b *tab) open() *tab {
	resp := b.send("GET", b.link, "")
	require.NoError(b.t, resp.Body.Close())
	require.Equal(b.t, http.StatusOK, resp.StatusCode)
	b.base = strings.TrimSuffix(resp.Request.URL.String(), "/console/")
	return b
}

// send sends a request with the given names and values of headers.
func (b *tab) send(method, target, body string, headers ...string) *http.Response {
	req, err := http.NewRequest(method, target, strings.NewReader(body))
	require.NoError(b.t, err)
	req.Header.Set("User-Agent", "Mozilla/5.0")
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	req.Host = req.Header.Get("Host")
	resp, err := b.client.Do(req)
	require.NoError(b.t, err)
	return resp
}

// ask returns the status and the body of a response, as one text.
func (b *tab) ask(method, target, body string, headers ...string) string {
	resp := b.send(method, target, body, headers...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(b.t, err)
	return fmt.Sprint(resp.StatusCode, " ", string(text))
}

func TestThePageHasTheRightsOfTheCertificate(t *testing.T) {
	t.Parallel()
	ca, hour := securitytest.New(t), time.Hour
	cfg := server.DefaultConfig()
	cfg.DataDir, cfg.ClientURLs, cfg.StatusAddr = t.TempDir(), "https://127.0.0.1:0", ""
	cfg.Security = ca.Write(t, t.TempDir(), "scheduler", -hour, hour)
	cfg.Security.AdminCN, cfg.Console.BrowseKeys = []string{"admin"}, true
	s, err := server.Start(t.Context(), server.Options{Config: cfg, Host: server.Host{NoSync: true}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
	as := func(files security.TLS) *tab {
		var f command.Flags
		c := new(cobra.Command)
		f.Add(c)
		require.NoError(t, c.ParseFlags([]string{"--scheduler", s.Addr(), "--timeout", "1m", "--ca-path", files.CAPath, "--cert-path", files.CertPath, "--key-path", files.KeyPath}))
		m, err := connect(&f.Cluster)
		require.NoError(t, err)
		return start(t, &proxy{members: m, flags: f.Arguments()}).open()
	}
	info := func(b *tab) (i struct {
		Flags         string
		Admin, Browse bool
	}) {
		require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(b.ask("GET", b.base+"/console/info", ""), "200 ")), &i))
		return i
	}
	const change = `{"replication.max-replicas": 5}`

	app := as(ca.Write(t, t.TempDir(), "app", -hour, hour))
	require.False(t, info(app).Admin || info(app).Browse)
	require.Regexp(t, "^403 .*only for administrators", app.ask("POST", app.base+"/pd/api/v1/config", change, "Sec-Fetch-Site", "same-origin"))
	require.Regexp(t, "(?s)^403 .*only administrators", app.ask("GET", app.base+"/pd/api/v1/flotilla/keys", ""))
	require.Contains(t, app.ask("GET", app.base+"/pd/api/v1/config/replicate", ""), `"max-replicas": 3`)

	dir := t.TempDir()
	files := ca.Write(t, dir, "admin", -hour, hour)
	admin := as(files)
	require.True(t, info(admin).Admin && info(admin).Browse)
	require.Equal(t, fmt.Sprintf("--scheduler %s --ca-path %s --cert-path %s --key-path %s", s.Addr(), files.CAPath, files.CertPath, files.KeyPath), info(admin).Flags)
	require.Regexp(t, "^200 ", admin.ask("POST", admin.base+"/pd/api/v1/config", change, "Sec-Fetch-Site", "same-origin"))
	require.Contains(t, app.ask("GET", app.base+"/pd/api/v1/config/replicate", ""), `"max-replicas": 5`)
}

func TestFlagsAreQuotedForAShell(t *testing.T) {
	var f command.Flags
	c := new(cobra.Command)
	f.Add(c)
	require.NoError(t, c.ParseFlags([]string{"--scheduler", "[::1]:2379", "--ca-path", "", "--cert-path", "", "--key-path", "ada's key.pem"}))
	dir, err := filepath.Abs(".")
	require.NoError(t, err)
	require.Equal(t, `--scheduler '[::1]:2379' --key-path '`+filepath.Join(dir, `ada'\''s key.pem'`), f.Arguments())
}

// fake is a scheduler that responds with its name and the request.
type fake struct {
	*httptest.Server
	frozen  atomic.Bool
	cutOff  atomic.Bool // from the leader
	changes atomic.Int32
}

// fakes starts two schedulers, and a console that is given only the first.
func fakes(t *testing.T) (first, second *fake, b *tab) {
	t.Parallel()
	first, second = new(fake), new(fake)
	for name, f := range map[string]*fake{"first": first, "second": second} {
		f.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if r.Method == http.MethodPost {
				f.changes.Add(1)
			}
			switch {
			case f.frozen.Load():
				<-r.Context().Done()
			case r.URL.Path == "/pd/api/v1/members":
				fmt.Fprintf(w, `{"header": {"cluster_id": 7}, "members": [{"client_urls": [%q]}, {"client_urls": [%q]}]}`, first.URL, second.URL)
			case f.cutOff.Load():
				http.Error(w, `{"error": "the leader does not answer"}`, http.StatusServiceUnavailable)
			case r.URL.Path == "/pd/api/stream":
				w.Header().Set("Content-Type", "text/event-stream")
				fmt.Fprintln(w, name)
				w.(http.Flusher).Flush()
				<-r.Context().Done()
			case r.URL.Path == "/pd/api/crash":
				f.frozen.Store(true)
				panic(http.ErrAbortHandler)
			default:
				fmt.Fprintf(w, "%s %s %s%s%s", name, r.RequestURI, body, r.Header.Get("Cookie"), r.Header.Get("Referer"))
			}
		}))
		t.Cleanup(f.Close)
	}
	m := &members{client: network.HTTPClient(nil), scheme: "http", given: []string{hostOf(first.URL)}, cluster: 7}
	m.client.Transport.(*http.Transport).DisableKeepAlives = true // so that a closed port always refuses
	wait.Until(t, "the check passes", func() bool { return m.check(t.Context(), nil) == nil })
	return first, second, start(t, &proxy{members: m})
}

func TestOnlyTheFirstBrowserGetsTheSession(t *testing.T) {
	first, second, b := fakes(t)
	root := strings.Split(b.link, "/open")[0]
	const noSession = "^403 Open the link"
	for _, path := range []string{"/", "/console/", "/pd/api/v1/stores", "/open", "/open?token=x", "/x/console/"} {
		require.Regexp(t, noSession, b.ask("GET", root+path, ""), path)
	}
	b.ask("HEAD", b.link, "")
	b.ask("GET", b.link, "", "Sec-Purpose", "prefetch;prerender")
	require.Regexp(t, "^403 ", b.ask("GET", b.link, "", "Host", "other.example"))
	b.open() // none of those has used the link up

	other := newTab(t, b.link)
	require.Regexp(t, "^403 This link works once, and it has been used.*start it again", other.ask("GET", other.link, ""))
	require.Regexp(t, noSession, other.ask("GET", b.base+"/console/", ""), "the address alone")
	require.Regexp(t, noSession, other.ask("GET", b.base+"/console/", "", "Cookie", cookieName+"=guess"))
	page, err := url.Parse(b.base + "/console/")
	require.NoError(t, err)
	require.Regexp(t, noSession, other.ask("GET", root+"/x/console/", "", "Cookie", b.client.Jar.Cookies(page)[0].String()), "the cookie alone")
	require.Equal(t, "200 first /console/ ", b.ask("GET", first.URL+"/console/", ""), "another port of this host gets no cookie")

	require.Regexp(t, "^200 \\w+ /pd/api/v1/region/key/a%2Fb\\?x=1 $", b.ask("GET", b.base+"/pd/api/v1/region/key/a%2Fb?x=1", "", "Referer", b.base))
	for _, path := range []string{"/metrics", "/config", "/pd/api/../../debug/pprof/"} {
		require.Regexp(t, "^403 ", b.ask("GET", b.base+path, ""), path)
	}
	require.Regexp(t, "^403 ", b.ask("POST", b.base+"/pd/api/v1/config", "{}", "Sec-Fetch-Site", "same-site"))
	require.Regexp(t, "^403 ", b.ask("POST", b.base+"/pd/api/v1/config", "{}", "Origin", first.URL))
	require.Regexp(t, "^400 ", b.ask("POST", b.base+"/pd/api/v1/config", strings.Repeat(" ", maxBodyBytes+1)))
	require.Zero(t, first.changes.Load()+second.changes.Load())
}

func TestAnotherMemberReplacesALostOne(t *testing.T) {
	first, second, b := fakes(t)
	b.open()
	first.Close()
	require.Equal(t, "200 second /pd/api/x body", b.ask("POST", b.base+"/pd/api/x", "body"))
	second.Close()
	require.Regexp(t, "^503 .*no scheduler responds", b.ask("GET", b.base+"/pd/api/x", ""))
}

func TestAMemberThatCannotForwardIsReplaced(t *testing.T) {
	first, _, b := fakes(t)
	b.open()
	first.cutOff.Store(true)
	wait.Until(t, "the second member responds", func() bool { return strings.HasPrefix(b.ask("GET", b.base+"/pd/api/x", ""), "200 second") })
}

func TestAChangeIsNotSentTwice(t *testing.T) {
	first, second, b := fakes(t)
	require.Regexp(t, "^503 .*may have made the change", b.open().ask("POST", b.base+"/pd/api/crash", ""))
	require.EqualValues(t, 1, first.changes.Load()+second.changes.Load())
}

func TestAFrozenMemberEndsItsStreams(t *testing.T) {
	testlength.SkipIfShort(t)
	first, second, b := fakes(t)
	stream := b.open().send("GET", b.base+"/pd/api/stream", "")
	defer stream.Body.Close()
	events := bufio.NewReader(stream.Body)
	name, err := events.ReadString('\n')
	require.NoError(t, err)
	map[string]*fake{"first\n": first, "second\n": second}[name].frozen.Store(true)
	response := b.ask("GET", b.base+"/pd/api/x", "")
	require.Regexp(t, "^200 ", response)
	require.NotContains(t, response, strings.TrimSpace(name))
	_, err = events.ReadByte()
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestOnlyALoopbackAddressIsAccepted(t *testing.T) {
	for addr, want := range map[string]string{
		":0": "not a loopback address", "0.0.0.0:0": "not a loopback address", "host.example:0": "not a loopback address",
		"8080": "not host:port", "127.0.0.1:99999": "invalid port",
	} {
		_, err := listen(addr)
		require.ErrorContains(t, err, want)
		require.Equal(t, command.ExitUsage, command.ExitCode(err))
	}
	l, err := listen("127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	_, err = listen(l.Addr().String())
	require.ErrorContains(t, err, "in use")
}
