//go:build linux

package year

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// namingTime is how soon `flotilla status` must name a fault.
const namingTime = 25 * time.Second

// status has the fields of `flotilla status -o json` that the test reads.
type status struct {
	admin.Findings
	Backups health.Backups
	Stores  []struct {
		ID   uint64
		Addr string
	}
	Members []struct {
		Name   string
		Leader bool
	}

	began time.Time
	err   error
}

func fetchStatus() (s status, err error) {
	s.began = time.Now()
	out, err := shell("flotilla status -o json")
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal([]byte(out), &s)
}

func (s status) leader() string {
	for _, m := range s.Members {
		if m.Leader {
			return m.Name
		}
	}
	return ""
}

// problems returns the findings that ask for an administrator. The nuisance is rejected all year.
func (s status) problems() []admin.Finding {
	return slices.DeleteFunc(slices.Clone(s.Findings.Findings), func(f admin.Finding) bool {
		return f.Severity == admin.SeverityInfo || namesNuisance(f)
	})
}

func namesNuisance(f admin.Finding) bool {
	return f.Code == "application-rejected" && f.Subject.ID == "nuisance"
}

// hostOf returns the host that a finding blames, or "" if it concerns none.
func (s status) hostOf(f admin.Finding) string {
	name := ""
	switch f.Subject.Kind {
	case admin.SubjectHost, admin.SubjectScheduler, admin.SubjectGateway:
		name = f.Subject.ID
	case admin.SubjectStore:
		for _, store := range s.Stores {
			if fmt.Sprint(store.ID) == f.Subject.ID {
				name = store.Addr
			}
		}
	}
	host, _, _ := strings.Cut(name, ":")
	return host
}

func (s status) survives(kind string) bool {
	return slices.ContainsFunc(s.Survives, func(v admin.Survival) bool { return v.Of == kind && v.Failures > 0 })
}

func (s status) calm(since time.Time) error {
	if !s.Healthy || !s.survives("store") || !s.survives("scheduler") || len(s.problems()) > 0 {
		return fmt.Errorf("%s", s)
	}
	return s.backupReaches(since)
}

func (s status) backupReaches(moment time.Time) error {
	if b := s.Backups.Whole; b == nil || b.Time.Before(moment) {
		return fmt.Errorf("the last backup is %+v", b)
	}
	return nil
}

func (s status) String() string {
	if s.err != nil {
		return s.err.Error()
	}
	text := fmt.Sprintf("%s; the leader is %s; it survives %v", s.Summary, s.leader(), s.Survives)
	for _, f := range s.problems() {
		text += fmt.Sprintf("\n\t%s: %s", f.Code, f.Text)
	}
	return text
}

// A statusLog runs `flotilla status` all the time.
type statusLog struct {
	*site
	*crew

	mu      sync.Mutex
	samples []status // since the last event was judged
}

func startStatusLog(s *site) *statusLog {
	l := &statusLog{site: s, crew: newCrew(s.t)}
	l.repeat("status", 2*time.Second, func(context.Context) error {
		sample, err := fetchStatus()
		sample.err = err
		record("status", sample.began, "(%.1f s) %s", time.Since(sample.began).Seconds(), sample)

		l.mu.Lock()
		defer l.mu.Unlock()
		l.samples = append(l.samples, sample)
		return nil
	})
	return l
}

// awaitFinding requires that the status soon names a fault, and then no longer calls the cluster healthy.
func (l *statusLog) awaitFinding(host, codes string, began time.Time) {
	code := regexp.MustCompile("^(" + codes + ")$")
	var first status
	l.await("the status reports "+codes, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()

		for _, first = range l.samples {
			for _, f := range first.problems() {
				if code.MatchString(f.Code) && (f.Code == "link-broken" || first.hostOf(f) == host) {
					return nil
				}
			}
		}
		return fmt.Errorf("it says: %s", first)
	})

	if took := first.began.Sub(began); took > namingTime {
		l.t.Errorf("the status has reported %s only after %.0f s", codes, took.Seconds())
	}
}

// awaitNuisance requires that the status reports the nuisance's attempts at another keyspace.
func (l *statusLog) awaitNuisance() {
	l.await("the status reports the nuisance", func() error {
		s, err := fetchStatus()
		if err == nil && !slices.ContainsFunc(s.Findings.Findings, namesNuisance) {
			err = fmt.Errorf("it says: %s", s)
		}
		return err
	})
}

// judge checks the samples of an event. It reports each kind of error once.
func (l *statusLog) judge(e event) {
	l.mu.Lock()
	defer l.mu.Unlock()

	reported := map[string]bool{}
	report := func(s status, what string) {
		if !reported[what] {
			l.t.Errorf("%s: at %s, the status %s: %s", e.name, s.began.Format(time.TimeOnly), what, s)
		}
		reported[what] = true
	}

	for _, s := range l.samples {
		if s.err != nil {
			report(s, "has failed")
		}
		for _, f := range s.problems() {
			anyHost := e.hosts == nil || f.Code == "link-broken" && len(e.hosts) == 1 // all have a link to that one
			if !slices.Contains(e.findings, f.Code) {
				report(s, "has reported "+f.Code)
			} else if host := s.hostOf(f); host != "" && !anyHost && !slices.Contains(e.hosts, host) {
				report(s, "has blamed "+host)
			}
			if f.Code == "store-down" && len(s.Stores) == 3 && (s.Healthy || s.survives("store")) {
				report(s, "has overlooked a store that is down")
			}
		}
	}
	l.samples = nil
}
