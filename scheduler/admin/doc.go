// Package admin defines the JSON bodies of the scheduler's HTTP API, and a client for it.
//
// Package api encodes these types and the flotilla command decodes them. This package imports
// only the standard library, so a program can manage a cluster without linking the scheduler.
// For that reason the health report is defined in package health, which computes it.
//
// Scripts and PD's tools depend on the names of the JSON fields. Keys are hexadecimal.
package admin
