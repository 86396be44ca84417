// Package figures collects the load of the stores on the scheduler's leader.
//
// The Collector asks all stores for their cumulative counts every ten seconds, and keeps an hour of
// history and of the heat of key ranges. While a client asks for the present figures, it also asks
// the stores every second. Everything is in memory and ends with the term.
//
// The Collector only calls and waits. A ledger decides what the responses mean: it has no lock and
// no clock. Rates use the uptime that a store reports, so they depend neither on the network's delay
// nor on a clock that jumps.
package figures
