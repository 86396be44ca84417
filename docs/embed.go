// Package docs holds the manual, so that the console and flotilla manual can show it without the
// internet.
package docs

import "embed"

// Pages has the manual's Markdown and its pictures. Its paths and its text may change in any
// release.
//
//go:embed *.md start/*.md build/*.md run/*.md repair/*.md reference/*.md protocols/*.md
//go:embed *.png */*.svg
var Pages embed.FS
