package alerts

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type panel struct {
	Type, Title string
	Links       []struct{ URL string }
	Targets     []struct{ Expr string }
}

// panels returns those of the dashboard without its rows, with the variables replaced as Grafana does.
func panels(t *testing.T) []panel {
	text := strings.NewReplacer("$job", "flotilla", "$__rate_interval", "1m").Replace(read(t, "../../deploy/grafana/flotilla.json"))
	var dashboard struct{ Panels []panel }
	require.NoError(t, json.Unmarshal([]byte(text), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	return slices.DeleteFunc(dashboard.Panels, func(p panel) bool { return p.Type == "row" })
}

// requirePanels waits until every query of the dashboard gives a number.
func (p *prometheus) requirePanels() {
	for _, x := range panels(p.t) {
		require.NotEmpty(p.t, x.Targets, x.Title)
		for _, target := range x.Targets {
			await(p.t, func() error {
				values, err := p.values(target.Expr)
				if !slices.ContainsFunc(values, func(v float64) bool { return !math.IsNaN(v) }) {
					return fmt.Errorf("the panel %q has no data: %s gives %v: %v", x.Title, target.Expr, values, err)
				}
				return nil
			})
		}
	}
}

// requestsTotal returns the query of the panel "Requests" without its rate, so that it counts.
func requestsTotal(t *testing.T) string {
	all := panels(t)
	i := slices.IndexFunc(all, func(p panel) bool { return p.Title == "Requests" })
	require.GreaterOrEqual(t, i, 0)
	return strings.NewReplacer("rate(", "(", "[1m]", "").Replace(all[i].Targets[0].Expr)
}

func TestNoPanelInventsDataWhileNothingIsScraped(t *testing.T) {
	for _, p := range panels(t) {
		for _, target := range p.Targets {
			assert.NotContains(t, target.Expr, "vector(", p.Title)
		}
	}
}

func TestEveryPanelAndAlertLinksToTheManual(t *testing.T) {
	var links []string
	for _, p := range panels(t) {
		require.Len(t, p.Links, 1, p.Title)
		links = append(links, p.Links[0].URL)
	}
	for _, rule := range strings.Split(read(t, rulesFile), "- alert:")[1:] {
		m := regexp.MustCompile(`runbook_url: (.*)`).FindStringSubmatch(rule)
		require.NotNil(t, m, rule)
		links = append(links, m[1])
	}
	for _, link := range links {
		name, anchor, _ := strings.Cut(strings.TrimPrefix(link, "https://github.com/flotillakv/flotilla/blob/main/"), "#")
		page, err := os.ReadFile("../../" + name)
		if assert.NoError(t, err) && anchor != "" {
			headings := strings.NewReplacer(" ", "-", ",", "", "`", "").Replace(strings.ToLower(string(page)))
			assert.True(t, strings.Contains(headings, "#-"+anchor+"\n"), "%s has no heading for %s", name, anchor)
		}
	}
}

// A query that falls back to 0 has data even if its metric is misspelled.
func TestTheQueriesNameMetricsOfTheReference(t *testing.T) {
	reference := read(t, "../../docs/reference/metrics.md")
	for _, p := range panels(t) {
		for _, target := range p.Targets {
			for _, name := range regexp.MustCompile(`(flotilla|tikv)_\w+`).FindAllString(target.Expr, -1) {
				assert.True(t, strings.Contains(reference, "`"+strings.TrimSuffix(name, "_bucket")+"`"), "%s in %q", name, p.Title)
			}
		}
	}
}
