package standby

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func gauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("flotilla_scheduler_"+name, help, labels, nil)
}

var (
	roleGauge    = gauge("role", "1 for the role of the cluster, and 0 for the others: serving, demoted, standby and promoting.", "role")
	lagGauge     = gauge("standby_lag_seconds", "Age of the moment of the source that a standby has reached. It is absent while there is none.")
	aheadGauge   = gauge("standby_ahead_seconds", "How far the moment that a standby has reached lies in its own future. Unless this is 0, the lag is unknown.")
	numberGauge  = gauge("promotion_number", "Number of the promotion by which the cluster serves or has served last, or 0. Of two sites, the one with the higher number should serve.")
	loadingGauge = gauge("standby_loading", "1 while a standby's follower loads a full backup or is permitted to begin, otherwise 0.")
	silentGauge  = gauge("standby_follower_silent_seconds", "Time since the last report of a standby's follower, or since the scheduler began to lead.")
	blockedGauge = gauge("standby_follower_blocked", "1 if a standby's follower has last reported that it cannot advance, otherwise 0.")
)

// Metrics returns a collector of the role, the lag and the follower. It exports nothing while of
// returns nil, or the catalog is unknown.
func Metrics(of func() *Service) prometheus.Collector { return metrics{of} }

type metrics struct{ of func() *Service }

// Describe implements prometheus.Collector.
func (metrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{roleGauge, numberGauge, lagGauge, aheadGauge, loadingGauge, silentGauge, blockedGauge} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m metrics) Collect(to chan<- prometheus.Metric) {
	s := m.of()
	if s == nil {
		return
	}
	shown, err := s.Show()
	if err != nil {
		return
	}

	send := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for _, name := range []string{admin.RoleServing, admin.RoleDemoted, admin.RoleStandby, admin.RolePromoting} {
		send(roleGauge, oneIf(name == shown.Role), name)
	}
	send(numberGauge, float64(shown.Number))
	if shown.Follower == nil {
		return
	}

	send(loadingGauge, oneIf(shown.Loading))
	send(silentGauge, shown.Follower.SilentSeconds)
	send(blockedGauge, oneIf(shown.Follower.Problem != ""))
	if shown.Reached.Timestamp != 0 { // a lag of 0 would say that the standby is current
		send(lagGauge, shown.LagSeconds)
		send(aheadGauge, shown.AheadSeconds)
	}
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
