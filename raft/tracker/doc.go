// Package tracker holds a leader's knowledge of its followers.
//
// A Tracker holds the configuration of the group and one Progress per member,
// sorted by id, so that everything a leader does to all of them happens in one
// order everywhere. A Progress is a small state machine (Probe, Replicate,
// Snapshot) that answers one question: what may be sent to this member now?
// Inflights bounds how much may be on its way, by messages and by bytes.
//
// Invariants: Match < Next; Match never falls while one leader leads; in Replicate, the
// entries between Match and Next are in flight or lost.
//
// The package sends nothing and reads no log; package raft does.
package tracker
