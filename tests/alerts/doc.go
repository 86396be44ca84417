// Package alerts checks the files in deploy/ with a real Prometheus that scrapes real clusters: every
// panel of the dashboard has data, and every alert is silent in health and fires in its fault.
//
// Prometheus discovers the targets of a cluster of processes, as the manual advises.
//
// The rules keep their expressions. Only their waiting times are shortened, from minutes to a second.
//
// Most clusters are processes, which a test kills, cuts off, configures badly or overloads. Four
// faults need a store in the test's own process: a file system that syncs slowly, a clock that is
// ahead, and rows that are changed in one engine or in two. The old backup is only reported.
//
// What takes hours is a history of samples that promtool replays with the real waiting times.
//
// The stories run only when FLOTILLA_BIN names the binary, and prometheus and promtool are on PATH.
// `make campaign NAME=alerts` runs all of them, and FLAGS=-short the panels and the failures of
// processes. No test runs Grafana.
package alerts
