// Command packages is make packages. It writes an archive for each platform, a deb and an rpm for
// each Linux platform, and their checksums, to bin/packages.
//
// With -tag it is make release. It then first checks the tag against the list of releases, the
// chart and the checkout, and also has Helm pack the chart.
//
// Except for the chart, the result depends only on the source, its commit and tag, and the version
// of Go. No time, mode or owner comes from the machine. The command is a module of its own, so that
// programs that import Flotilla do not depend on nfpm.
package main
