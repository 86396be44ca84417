// Package setup has the commands init and app, which write the directory of a production cluster:
//
//	admin/    the administrator's client folder, with the authority's key
//	HOST/     all that belongs in /etc/flotilla on one host
//	APP/      an application's client folder
//
// Each host's folder has a file host.toml, from which a later run learns the cluster. A run first
// decides on a change, which checks all input, and then writes it. A new host inherits the settings
// of the others (inherit.go). Last, all folders get the present addresses (addresses.go).
// layout.go hides whether a host has one file or one for each role, and convert.go changes that.
// pair.go lets the folders of applications work at a second site.
package setup
