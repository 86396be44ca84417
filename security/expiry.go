package security

import (
	"context"
	"crypto/x509"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/certinfo"
)

const (
	stampInterval  = 5 * time.Second // between two looks for new files
	lookInterval   = time.Hour       // between two checks of unchanged certificates
	repeatInterval = 24 * time.Hour  // until a message is logged again
)

// Watch warns once if no administrator is configured. Until ctx ends, it logs faults of the
// certificate and its approaching expiry.
func (t internals) Watch(ctx context.Context, use Use, log *slog.Logger) {
	if !t.Enabled() {
		return
	}
	if len(t.AdminCN) == 0 {
		log.Warn("every client certificate may remove stores, and change replicas and settings: name administrators in security.cert-admin-cn")
	}
	var told []notice
	var at time.Time
	for ok := true; ok; {
		now, seen := time.Now(), t.stamp()
		if notices := t.notices(now, use); !slices.Equal(notices, told) || now.Sub(at) >= repeatInterval {
			told, at = notices, now
			for _, n := range notices {
				log.Log(ctx, n.level, n.text)
			}
		}
		ok = t.awaitChange(ctx, seen)
	}
}

// awaitChange waits until the files differ from seen, for at most lookInterval. It returns false if
// ctx ends.
func (t *TLS) awaitChange(ctx context.Context, seen stamp) bool {
	for waited := time.Duration(0); waited < lookInterval && t.stamp() == seen; waited += stampInterval {
		if env.Real().Sleep(ctx, stampInterval) != nil {
			return false
		}
	}
	return true
}

type notice struct {
	level slog.Level
	text  string
}

// notices returns the messages to log at a time.
func (t *TLS) notices(now time.Time, use Use) (lines []notice) {
	m, err := t.load()
	if err == nil {
		err = t.check(m, now, use)
	}
	for _, bad := range BadFiles(err) {
		lines = append(lines, notice{slog.LevelError, "security." + bad.Error()})
	}
	if err != nil {
		return lines
	}
	for _, f := range t.expiring(m) {
		if c := f.certificate; expiresSoon(c, now) {
			expires := nameOf(c) + " expires on " + c.NotAfter.UTC().Format(time.RFC3339) + ": replace the file, it is read again without a restart"
			lines = append(lines, notice{slog.LevelWarn, "security." + f.key + ": " + f.path + ": " + expires})
		}
	}
	return lines
}

func expiresSoon(c *x509.Certificate, now time.Time) bool { return now.After(certinfo.WarnFrom(c)) }

// ExpiresSoon returns a function that says when our certificate and its authority's expire. A time
// is zero unless it is so near that Watch warns of it. Like Credentials, the function reads the
// files again when they change, and keeps the last ones that worked. It looks for changes at most once
// a second, and is safe for concurrent use.
func (t internals) ExpiresSoon() func(now time.Time) (own, authority time.Time) {
	var mu sync.Mutex
	var seen stamp
	var looked time.Time
	var inUse []expiring
	return func(now time.Time) (own, authority time.Time) {
		if !t.Enabled() {
			return own, authority
		}
		mu.Lock()
		defer mu.Unlock()
		present := seen
		if now.Sub(looked).Abs() >= time.Second {
			present, looked = t.stamp(), now
		}
		if present != seen {
			seen = present
			if m, err := t.load(); err == nil { // otherwise Watch logs it
				inUse = t.expiring(m)
			}
		}
		var ends [2]time.Time
		for i, f := range inUse {
			if expiresSoon(f.certificate, now) {
				ends[i] = f.certificate.NotAfter
			}
		}
		return ends[0], ends[1]
	}
}

// expiring is the certificate of a file that ends first.
type expiring struct {
	key, path   string
	certificate *x509.Certificate
}

// expiring returns the first certificate of our chain to expire, and the authority that signed
// the chain. Other authorities in ca-path may be obsolete.
func (t *TLS) expiring(m *material) []expiring {
	first, last := m.certificate.Leaf, m.certificate.Leaf
	for _, c := range m.chain {
		if c.NotAfter.Before(first.NotAfter) {
			first = c
		}
		last = c
	}
	all := []expiring{{"cert-path", t.CertPath, first}}
	var authority *x509.Certificate
	for _, c := range m.trusted {
		signed := m.certificate.Leaf.CheckSignatureFrom(c) == nil || last.CheckSignatureFrom(c) == nil
		if signed && (authority == nil || c.NotAfter.After(authority.NotAfter)) {
			authority = c
		}
	}
	if authority != nil {
		all = append(all, expiring{"ca-path", t.CAPath, authority})
	}
	return all
}

var expiryDesc = prometheus.NewDesc("flotilla_certificate_expiry_seconds",
	"Seconds until a certificate expires, negative afterwards. The file is cert-path, or ca-path for the CA that signed it. Only with TLS.", []string{"file"}, nil)

// Metrics returns a collector of certificate expiry times, which is empty when TLS is off.
func (t internals) Metrics() prometheus.Collector { return expiryMetrics{t.TLS} }

type expiryMetrics struct{ tls *TLS }

// Describe implements prometheus.Collector.
func (expiryMetrics) Describe(to chan<- *prometheus.Desc) { to <- expiryDesc }

// Collect implements prometheus.Collector.
func (e expiryMetrics) Collect(to chan<- prometheus.Metric) {
	if !e.tls.Enabled() {
		return
	}
	m, err := e.tls.load()
	if err != nil {
		return // the log says so
	}
	for _, f := range e.tls.expiring(m) {
		to <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, time.Until(f.certificate.NotAfter).Seconds(), f.key)
	}
}
