// Package manual is the command flotilla manual. It shows the manual that the binary embeds, as
// text in a terminal or as a static site.
//
// The list of pages and the site's navigation both follow the manual's index (index.go). The site is
// a set of files with relative links (site.go), so it works below any path, and from a directory
// without a server. Its script and its style sheet are built from console/src/site into dist.
package manual
