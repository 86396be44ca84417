// Package plot draws the results of benchmarks as SVG, and keeps their data as CSV.
//
// A chart has panels side by side, each with its own scale from zero. The same data always gives the
// same bytes. Charts have an opaque background, so they are also legible on a dark page.
package plot
