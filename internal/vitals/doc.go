// Package vitals carries what the scheduler's findings need to know of another process: its clock,
// a certificate that expires soon, and regions whose replicas differ.
//
// A store sends them in the unknown fields of its heartbeat, and a scheduler in those of its list of
// members. Other programs ignore them, and earlier releases send none.
package vitals
