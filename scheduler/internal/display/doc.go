// Package display converts objects that both the HTTP API and the watch of the topology show to
// the JSON types of package admin.
package display
