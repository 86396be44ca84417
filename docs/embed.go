// Package docs holds the manual, so that the console can show it without the internet.
package docs

import "embed"

// Pages has the Markdown of the manual. Its paths and its text may change in any release.
//
//go:embed README.md start/*.md build/*.md run/*.md repair/*.md reference/*.md protocols/*.md
var Pages embed.FS
