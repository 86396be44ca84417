// Package manualpage converts the manual's Markdown to HTML, for the console and for the static
// site.
//
// Pages link to files by relative paths, as GitHub needs them. [Convert] resolves each link to a
// path in the repository, such as docs/run/backup.md, and asks its caller for the address of that
// file. A link to a file that the caller does not have leads to the repository.
package manualpage
