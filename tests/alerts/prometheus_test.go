package alerts

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	rulesFile = "../../deploy/prometheus/alerts.yml"

	scrapeEvery = time.Second
	patience    = 3 * time.Minute
)

// needPrograms skips a test unless all that it runs is there, and returns the binary.
func needPrograms(t *testing.T) string {
	binary := os.Getenv(process.BinaryVariable)
	if binary == "" {
		t.Skip("run make campaign NAME=alerts")
	}
	for _, name := range []string{"prometheus", "promtool"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("UNTESTED: %s is not on PATH: install Prometheus 2.42 or later, such as Debian's package prometheus", name)
		}
	}
	return binary
}

func read(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}

// await polls until the condition returns nil.
func await(t *testing.T, condition func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, process.Poll(ctx, 100*time.Millisecond, condition))
}

// prometheus is a server that scrapes one cluster.
type prometheus struct {
	t       *testing.T
	address string
	targets int
}

// fired holds the names of the alerts that a test has caused and seen.
var fired sync.Map

const prometheusConfig = `global: {scrape_interval: %[1]v, evaluation_interval: %[1]v}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: flotilla
    %[2]s
`

var waitingTime = regexp.MustCompile(`(?m)^( +(?:keep_firing_)?for): \d+m$`)

// noBackup waits for hours, which are not shortened. It is pending in every new cluster.
const noBackup = "FlotillaNoBackup"

// startPrometheus scrapes some status ports. tls may be nil.
func startPrometheus(t *testing.T, targets []string, tls *security.TLS) *prometheus {
	return startPrometheusWith(t, `static_configs: [{targets: ["`+strings.Join(targets, `", "`)+`"]}]`, len(targets), tls)
}

func tlsConfig(tls *security.TLS) string {
	return fmt.Sprintf("{ca_file: %q, cert_file: %q, key_file: %q}", tls.CAPath, tls.CertPath, tls.KeyPath)
}

// startPrometheusWith scrapes the targets that source, a key of the job, provides.
func startPrometheusWith(t *testing.T, source string, targets int, tls *security.TLS) *prometheus {
	dir := t.TempDir()
	config := fmt.Sprintf(prometheusConfig, scrapeEvery, source)
	if tls != nil {
		config += fmt.Sprintf("    scheme: https\n    tls_config: %s\n", tlsConfig(tls))
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "alerts.yml"), []byte(waitingTime.ReplaceAllString(read(t, rulesFile), "$1: 1s")), 0o644))

	offset, err := process.FreeOffset(1)
	require.NoError(t, err)
	p := &prometheus{t: t, address: process.Loopback(process.StatusPort + offset), targets: targets}
	server, err := process.Start(process.Command{Name: "prometheus", Dir: dir, Path: "prometheus", Args: []string{
		"--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", p.address,
	}})
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("Prometheus has logged:\n%s", server.Tail(5))
		}
		require.NoError(t, server.Kill())
	})
	return p
}

// get calls the API, and decodes the data of its response.
func (p *prometheus) get(route string, params url.Values, data any) error {
	req, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http://"+p.address+"/api/v1/"+route+"?"+params.Encode(), nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil || body.Error != "" {
		return fmt.Errorf("%s %v: %s %s %v", route, params, resp.Status, body.Error, err)
	}
	return nil
}

// values evaluates a query now, and returns the value of each series.
func (p *prometheus) values(query string) (values []float64, err error) {
	var data struct{ Result []struct{ Value [2]any } }
	if err := p.get("query", url.Values{"query": {query}}, &data); err != nil {
		return nil, err
	}
	for _, series := range data.Result {
		v, err := strconv.ParseFloat(fmt.Sprint(series.Value[1]), 64)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, nil
}

// awaitValue waits until a query has a result, and returns its first value.
func (p *prometheus) awaitValue(query string) (value float64) {
	p.t.Helper()
	await(p.t, func() error {
		values, err := p.values(query)
		if len(values) == 0 {
			return fmt.Errorf("no result of %s: %v", query, err)
		}
		value = values[0]
		return nil
	})
	return value
}

// alerts returns the names of the rules in a state, such as "firing". All must have been evaluated.
func (p *prometheus) alerts(states ...string) (names []string, err error) {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, State, Health, LastError string }
		}
	}
	if err := p.get("rules", nil, &data); err != nil || len(data.Groups) == 0 {
		return nil, fmt.Errorf("no rules are loaded: %v", err)
	}
	for _, g := range data.Groups {
		for _, r := range g.Rules {
			if r.Health != "ok" {
				return nil, fmt.Errorf("the health of %s is %s: %s", r.Name, r.Health, r.LastError)
			}
			if slices.Contains(states, r.State) && (r.Name != noBackup || r.State != "pending") {
				names = append(names, r.Name)
			}
		}
	}
	return names, nil
}

// requireSilent watches the cluster for some time. No alert of a finding may have been pending since
// Prometheus started, and no other may be now: on a busy machine, a single scrape can time out.
func (p *prometheus) requireSilent(d time.Duration) {
	p.t.Helper()
	p.awaitValue(fmt.Sprintf("count(sum_over_time(up[1h]) >= %d) == %d", d/scrapeEvery, p.targets))
	p.awaitValue("flotilla_scheduler_healthy == 1")
	var ever struct {
		Result []struct{ Metric map[string]string }
	}
	require.NoError(p.t, p.get("query", url.Values{"query": {`count_over_time(ALERTS{code!=""}[1h])`}}, &ever))
	require.Empty(p.t, ever.Result)
	p.awaitSilence()
}

// awaitSilence waits until no alert is pending or firing.
func (p *prometheus) awaitSilence() {
	p.t.Helper()
	await(p.t, func() error {
		if active, err := p.alerts("pending", "firing"); err != nil || len(active) > 0 {
			return fmt.Errorf("%v are active: %v", active, err)
		}
		return nil
	})
}

// awaitFiring waits until some alerts fire together. Their names lack the prefix "Flotilla".
func (p *prometheus) awaitFiring(names ...string) {
	p.t.Helper()
	began := time.Now()
	await(p.t, func() error {
		firing, err := p.alerts("firing")
		for _, name := range names {
			if !slices.Contains(firing, "Flotilla"+name) {
				return fmt.Errorf("%s is not among %v: %v", name, firing, err)
			}
		}
		p.t.Logf("after %v: %v", time.Since(began).Round(time.Second), firing)
		return nil
	})
	for _, name := range names {
		fired.Store("Flotilla"+name, true)
	}
}
