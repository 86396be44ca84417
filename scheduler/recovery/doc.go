// Package recovery restores regions that have permanently lost their majority. PD calls
// this unsafe recovery. Writes that only the lost stores held are gone, so a recovery runs
// only when a user declares the stores lost and accepts the plan.
//
// Start with Controller. Begin names the lost stores. Hear receives the reports of the
// remaining stores and returns each store's commands. A Survey is the analysis of one set
// of reports. The stages are:
//
//	Collecting   every remaining store reports its replicas
//	Planned      the plan waits for the user's confirmation
//	Confirming   the stores report again, to verify that the plan still applies
//	Preparing    the lost stores are removed permanently, before any other change
//	Running      each round collects reports and derives the next commands
//	Finished, Failed
//
// A voter counts toward a majority only if its store reports a replica that can vote. So a store
// that missed a split counts as lost for that region, and so does one whose replica is quarantined.
//
// A round's commands follow from its reports. A region without a leader gets a forced one, the
// replica with the best log. A forced leader demotes the voters that it was told to lead without.
// If only learners are left, the best of them leads, and makes itself a voter.
// The ranges that are then left get new regions, with the rows of replicas that cannot lead, or
// empty (gaps.go). So lost messages, restarts and a new scheduler only cost more rounds. The checker
// restores the number of replicas afterwards.
//
// Every region that may have lost writes gets a floor at the time of the recovery, so that a read of
// its past fails instead of returning a part of the keys.
//
// The package is pure: it uses no clock, lock or IO.
package recovery
