// Package console serves the web page that shows and steers a cluster.
//
// The page is built from the sources in the repository's directory console, and embedded from
// dist. It reads the same HTTP API as the commands. It uses only relative addresses, so that
// flotilla console can serve it below a secret path.
//
// A member serves the page, /console/info and the manual itself, so they work while no member leads.
package console
